// Command cast runs a program and draws its output as an animated SVG of a terminal.
//
//	go run ./e2e/cast -o docs/images/hark.svg -- docs/images/hark.sh
//
// Lines appear at the times at which the program wrote them. Readers who prefer reduced
// motion see all of them at once.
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
	at   time.Duration
	text string
}

// recordCommand runs a command and returns its output on stdout.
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

func readTimedLines(from io.Reader, start time.Time) ([]line, error) {
	var lines []line
	scanner := bufio.NewScanner(from)
	for scanner.Scan() {
		lines = append(lines, line{time.Since(start), scanner.Text()})
	}
	return lines, scanner.Err()
}

const (
	charWidth, lineHeight = 7.8, 19 // of a monospaced font of 13 px
	margin                = 16
)

// colors has the colours for the SGR codes 30 to 37, and 90 to 97.
var colors = [...]string{"#8b949e", "#ff7b72", "#7ee787", "#e3b341", "#79c0ff", "#d2a8ff", "#56d4dd", "#e6edf3"}

var escape = regexp.MustCompile("\x1b\\[([0-9;]*)m")

// renderSVG returns the SVG.
func renderSVG(lines []line) []byte {
	columns := 0
	for _, l := range lines {
		columns = max(columns, utf8.RuneCountInString(escape.ReplaceAllString(l.text, "")))
	}
	width, height := int(float64(columns)*charWidth)+2*margin, len(lines)*lineHeight+2*margin
	var b bytes.Buffer
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">
<style>
text{font:13px ui-monospace,SFMono-Regular,Menlo,Consolas,"Liberation Mono",monospace;fill:#e6edf3;white-space:pre;animation:a 1ms both}
.p{font-weight:bold}
@keyframes a{from{opacity:0}}
@media (prefers-reduced-motion){text{animation:none}}
</style>
<rect width="100%%" height="100%%" rx="8" fill="#0d1117"/>
`, width, height)
	for i, l := range lines {
		class := ""
		if strings.HasPrefix(l.text, "$ ") {
			class = ` class="p"`
		}
		fmt.Fprintf(&b, `<text%s x="%d" y="%d" style="animation-delay:%.1fs">%s</text>`+"\n", class, margin, margin+i*lineHeight+14, (l.at - lines[0].at).Seconds(), colorSpans(l.text))
	}
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// colorSpans converts the terminal's colours to SVG elements.
func colorSpans(text string) string {
	var b strings.Builder
	open, at := false, 0
	write := func(piece string) { b.WriteString(html.EscapeString(piece)) }
	for _, m := range escape.FindAllStringSubmatchIndex(text, -1) {
		write(text[at:m[0]])
		at = m[1]
		if open {
			b.WriteString("</tspan>")
			open = false
		}
		for code := range strings.SplitSeq(text[m[2]:m[3]], ";") {
			if n := len(code); n == 2 && strings.ContainsAny(code[:1], "39") && code[1] < '8' {
				fmt.Fprintf(&b, `<tspan fill="%s">`, colors[code[1]-'0'])
				open = true
				break
			}
		}
	}
	write(text[at:])
	if open {
		b.WriteString("</tspan>")
	}
	return b.String()
}
