// Command cast runs a program and draws its output as an animated SVG of a
// terminal.
//
//	go run ./suites/repository/cast -o docs/images/hark.svg -- docs/images/hark.sh
//
// Lines appear at the times at which the program wrote them. Readers who prefer
// reduced motion see all of them at once.
package main

import (
	"bufio"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"html"
	"io"
	"log"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

func main() {
	log.SetFlags(0)
	out := flag.String("o", "", "the SVG to write")
	flag.Parse()
	if *out == "" || flag.NArg() == 0 {
		log.Fatal("usage: cast -o FILE.svg -- COMMAND [ARGS…]")
	}

	lines, err := recordCommand(exec.Command(flag.Arg(0), flag.Args()[1:]...))
	if err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile(*out, renderSVG(lines), 0o644); err != nil {
		log.Fatal(err)
	}
}

// line is a line of output with its time.
type line struct {
	at   time.Duration // since the start of the program
	text string        // with its escape sequences
}

// recordCommand runs a command and returns the lines of its standard output.
// Its standard error is passed through, and is not recorded.
func recordCommand(cmd *exec.Cmd) ([]line, error) {
	cmd.Stderr = os.Stderr
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	lines, err := readTimedLines(stdout, time.Now())
	return lines, errors.Join(err, cmd.Wait())
}

// readTimedLines reads all lines, and notes when each one arrived.
func readTimedLines(from io.Reader, start time.Time) ([]line, error) {
	var lines []line
	scanner := bufio.NewScanner(from)
	for scanner.Scan() {
		lines = append(lines, line{at: time.Since(start), text: scanner.Text()})
	}
	return lines, scanner.Err()
}

// The layout in pixels, for a monospaced font of 13 px.
const (
	charWidth  = 7.8
	lineHeight = 19
	baseline   = 14 // from the top of a line
	margin     = 16
)

// svgHeader is the format of all that precedes the lines. Its arguments are the
// width and the height. The class p marks a line with a shell prompt.
const svgHeader = `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">
<style>
text{font:13px ui-monospace,SFMono-Regular,Menlo,Consolas,"Liberation Mono",monospace;fill:#e6edf3;white-space:pre;animation:a 1ms both}
.p{font-weight:bold}
@keyframes a{from{opacity:0}}
@media (prefers-reduced-motion){text{animation:none}}
</style>
<rect width="100%%" height="100%%" rx="8" fill="#0d1117"/>
`

// renderSVG returns an image that is just large enough for the lines.
func renderSVG(lines []line) []byte {
	columns := 0
	for _, l := range lines {
		columns = max(columns, utf8.RuneCountInString(escape.ReplaceAllString(l.text, "")))
	}
	width := int(float64(columns)*charWidth) + 2*margin
	height := len(lines)*lineHeight + 2*margin

	var b bytes.Buffer
	fmt.Fprintf(&b, svgHeader, width, height)
	for i, l := range lines {
		class := ""
		if strings.HasPrefix(l.text, "$ ") {
			class = ` class="p"`
		}
		y := margin + i*lineHeight + baseline
		// The animation begins with the first line, however long the program
		// took to start.
		delay := l.at - lines[0].at
		fmt.Fprintf(&b, `<text%s x="%d" y="%d" style="animation-delay:%.1fs">%s</text>`+"\n",
			class, margin, y, delay.Seconds(), colorSpans(l.text))
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// escape matches a sequence that sets the style of a terminal (SGR). Its group
// is the list of codes, such as "1;31" for bold and red.
var escape = regexp.MustCompile("\x1b\\[([0-9;]*)m")

// colorSpans converts a line to SVG, with a tspan for each coloured part. A
// colour lasts until the next escape sequence or the end of the line. Other
// styles, such as bold, are dropped.
func colorSpans(text string) string {
	pieces := escape.Split(text, -1) // one more than there are sequences

	var b strings.Builder
	b.WriteString(html.EscapeString(pieces[0]))
	for i, sequence := range escape.FindAllStringSubmatch(text, -1) {
		piece := html.EscapeString(pieces[i+1])
		if color := colorOf(sequence[1]); color != "" {
			piece = fmt.Sprintf(`<tspan fill="%s">%s</tspan>`, color, piece)
		}
		b.WriteString(piece)
	}
	return b.String()
}

// colorCode matches the codes that set the colour of text: 30 to 37, and 90 to
// 97 for the bright variants, which are drawn alike. Their last digit is an
// index into colors.
var colorCode = regexp.MustCompile(`^[39][0-7]$`)

// colors holds the eight colours of a terminal, in the order of their codes.
// Black is drawn as grey, so that it shows on the dark background.
var colors = [...]string{
	"#8b949e", "#ff7b72", "#7ee787", "#e3b341", // grey, red, green, yellow
	"#79c0ff", "#d2a8ff", "#56d4dd", "#e6edf3", // blue, magenta, cyan, white
}

// colorOf returns the first colour in a list of codes, or "" if there is none.
func colorOf(codes string) string {
	for code := range strings.SplitSeq(codes, ";") {
		if colorCode.MatchString(code) {
			return colors[code[1]-'0']
		}
	}
	return ""
}
