// Command chart draws the chart of the READMEs from the timelines that the
// benchmark has saved. Run it in the root of the repository.
//
// It is not a part of the benchmark's program, because the fonts of the plotting
// library would add to the memory of every measured process.
package main

import (
	"encoding/json"
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/gocampus/hark/suites/bench/internal/report"
)

// texts holds the words of the chart in one language.
type texts struct{ title, time, memory, relist string }

var languages = map[string]texts{
	"docs/images/memory.svg": {
		title:  "An operator with 150,000 pods starts, handles updates, and lists again",
		time:   "seconds since the start",
		memory: "resident memory in GiB",
		relist: "the relist begins",
	},
	"docs/images/memory.zh.svg": {
		title:  "缓存 15 万个 Pod 的 operator：启动、处理更新、重新 List",
		time:   "启动后的时间（秒）",
		memory: "常驻内存（GiB）",
		relist: "开始重新 List",
	},
}

// The colors can be read on a light page and on a dark one.
var (
	gray   = color.Gray{Y: 0x80}
	orange = color.RGBA{R: 0xd9, G: 0x77, B: 0x06, A: 0xff}
	blue   = color.RGBA{R: 0x2f, G: 0x81, B: 0xf7, A: 0xff}
)

var curves = []struct {
	side, title string
	color       color.Color
}{
	{"manager+strip", "controller-runtime", orange},
	{"manager+strip+hark", "Hark (harkctrl)", blue},
}

func main() {
	plot.DefaultFont.Variant = "Sans"
	for file, t := range languages {
		if err := drawChart(file, t); err != nil {
			fmt.Fprintln(os.Stderr, "chart:", err)
			os.Exit(1)
		}
	}
}

func drawChart(file string, t texts) error {
	p := newPlot(t)
	var relists plotter.XYs
	for _, c := range curves {
		points, relist, err := readTimeline(c.side)
		if err != nil {
			return err
		}
		relists = append(relists, relist)

		line := &plotter.Line{XYs: points, Color: c.color, Width: 2}
		p.Add(line)
		p.Legend.Add(c.title, line)
	}

	dot := draw.GlyphStyle{Color: gray, Radius: 4, Shape: draw.CircleGlyph{}}
	marks := &plotter.Scatter{XYs: relists, GlyphStyle: dot}
	p.Add(marks)
	p.Legend.Add(t.relist, marks)

	p.Y.Min = 0
	p.Y.Max = math.Ceil(p.Y.Max)
	return p.Save(8*vg.Inch, 3.4*vg.Inch, file)
}

// newPlot returns an empty plot with a transparent background.
func newPlot(t texts) *plot.Plot {
	p := plot.New()
	p.BackgroundColor = nil
	p.Title.Text = t.title
	p.Title.TextStyle.Color = gray
	p.Title.Padding = 8
	p.Legend.TextStyle.Color = gray
	p.Legend.Top = true
	p.Legend.Left = true
	p.Legend.Padding = 3

	p.X.Label.Text = t.time
	p.Y.Label.Text = t.memory
	for _, axis := range []*plot.Axis{&p.X, &p.Y} {
		axis.Color = gray
		axis.Label.TextStyle.Color = gray
		axis.Tick.Color = gray
		axis.Tick.Label.Color = gray
	}
	return p
}

// readTimeline returns the samples of a side, and the first one of its relist.
func readTimeline(side string) (points plotter.XYs, relist plotter.XY, err error) {
	file := filepath.Join("suites", "bench", "chart", "timelines", side+".json")
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, relist, err
	}
	var timeline report.Timeline
	if err := json.Unmarshal(text, &timeline); err != nil {
		return nil, relist, fmt.Errorf("%s: %w", file, err)
	}

	for _, s := range timeline.Samples {
		points = append(points, plotter.XY{X: s.Seconds, Y: float64(s.MiB) / 1024})
	}
	at := slices.IndexFunc(points, func(p plotter.XY) bool { return p.X >= timeline.RelistAt })
	if at < 0 {
		return nil, relist, fmt.Errorf("%s has no sample of the relist", file)
	}
	return points, points[at], nil
}
