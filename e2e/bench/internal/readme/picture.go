package readme

import (
	"bytes"
	"fmt"
	"html"

	"github.com/gocampus/hark/e2e/bench/internal/report"
)

// theme has the colours of the picture.
type theme struct{ background, text, peer, hark string }

var (
	light = theme{background: "#ffffff", text: "#1f2328", peer: "#8c959f", hark: "#0969da"}
	dark  = theme{background: "#0d1117", text: "#e6edf3", peer: "#6e7681", hark: "#58a6ff"}
)

// The layout in pixels: two columns of panels, each with a title and three bars.
const (
	panelWidth  = 450
	panelHeight = 108
	nameWidth   = 215
	barWidth    = 150
	barHeight   = 14
	lineHeight  = 22
	margin      = 8
)

// picture returns the comparisons as bars in SVG. The scale of each panel is linear, and begins at zero.
func (p *page) picture(t theme) []byte {
	b := new(bytes.Buffer)
	pictured := p.measured()
	width := 2 * panelWidth
	height := (len(pictured) + 1) / 2 * panelHeight
	fmt.Fprintf(b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-size="13" fill="%s"`, width, height, t.text)
	fmt.Fprintln(b, ` font-family="-apple-system, 'Segoe UI', 'Noto Sans', Helvetica, Arial, 'PingFang SC', 'Microsoft YaHei', sans-serif">`)
	fmt.Fprintf(b, `<rect width="%d" height="%d" fill="%s"/>`+"\n", width, height, t.background)
	for i, c := range pictured {
		fmt.Fprintf(b, `<g transform="translate(%d %d)">`+"\n", i%2*panelWidth+margin, i/2*panelHeight)
		p.drawPanel(b, c, t)
		fmt.Fprintln(b, "</g>")
	}
	fmt.Fprintln(b, "</svg>")
	return b.Bytes()
}

func (p *page) drawPanel(b *bytes.Buffer, c comparison, t theme) {
	y := lineHeight
	fmt.Fprintf(b, `<text y="%d" font-size="14" font-weight="600">%s</text>`+"\n", y, html.EscapeString(c.title[p.language]))
	bars := []struct {
		name, colour string
		figure       report.Figure
	}{
		{c.peer, t.peer, p.figures[c.row].Peer},
		{text{"tuned: ", "调优："}[p.language] + c.setting[p.language], t.peer, p.figures[c.tunedRow].Peer},
		{"Hark", t.hark, p.figures[c.row].Hark},
	}
	largest := max(bars[0].figure.Value, bars[1].figure.Value, bars[2].figure.Value)
	for _, bar := range bars {
		y += lineHeight
		length := max(2, barWidth*bar.figure.Value/largest) // a bar stays visible
		fmt.Fprintf(b, `<text y="%d">%s</text>`, y, html.EscapeString(bar.name))
		fmt.Fprintf(b, `<rect x="%d" y="%d" width="%.0f" height="%d" fill="%s"/>`, nameWidth, y-barHeight+2, length, barHeight, bar.colour)
		fmt.Fprintf(b, `<text x="%.0f" y="%d">%s</text>`+"\n", nameWidth+length+margin, y, bar.figure.Text)
	}
}
