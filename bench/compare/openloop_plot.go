package main

import (
	"bytes"
	"fmt"
	"image/color"
	"os"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// The colours can be read on white and on near black, since the picture has no background.
var (
	textColor   = color.NRGBA{0x73, 0x7d, 0x8a, 0xff}
	gridColor   = color.NRGBA{0x80, 0x8a, 0x96, 0x40}
	curveColors = []color.Color{color.NRGBA{0x2f, 0x7f, 0xe0, 0xff}, color.NRGBA{0xd2, 0x5f, 0x14, 0xff}, textColor, color.NRGBA{0x1a, 0x9a, 0x5a, 0xff}}
)

// The range of latencies that a plot shows, in microseconds. Curves leave it at the top.
const lowestMicros, highestMicros = 10, 20_000

// writePlot draws p50, p99 and p99.9 against offered load, side by side, as SVG.
func writePlot(path, title string, curves []curve) error {
	var panels []*plot.Plot
	for metric, name := range []string{"p50", "p99", "p99.9"} {
		p, err := newPanel(name, metric, curves)
		if err != nil {
			return err
		}
		panels = append(panels, p)
	}
	picture := vgsvg.New(690, 260)
	whole := draw.New(picture)
	drawHead(whole, title, curves)
	tiles := draw.Tiles{Rows: 1, Cols: len(panels), PadTop: 44, PadX: 14, PadLeft: 4, PadRight: 8, PadBottom: 4}
	for i, canvas := range plot.Align([][]*plot.Plot{panels}, tiles, whole)[0] {
		panels[i].Draw(canvas)
	}
	var svg bytes.Buffer
	if _, err := picture.WriteTo(&svg); err != nil {
		return err
	}
	// Browsers without that font would fall back to one with serifs.
	page := bytes.ReplaceAll(svg.Bytes(), []byte("font-family:Liberation Sans"), []byte("font-family:Arial,sans-serif"))
	return os.WriteFile(path, page, 0o644)
}

func textStyle(points vg.Length) text.Style {
	return text.Style{Color: textColor, Font: font.Font{Typeface: "Liberation", Variant: "Sans", Size: points}, Handler: plot.DefaultTextHandler}
}

// drawHead draws the title, and below it a legend with each server's highest rate.
func drawHead(c draw.Canvas, title string, curves []curve) {
	c.FillText(textStyle(11), vg.Point{X: 4, Y: c.Max.Y - 16}, title)
	at := vg.Point{X: 4, Y: c.Max.Y - 34}
	for i, one := range curves {
		style, label := textStyle(10), one.server
		style.Color = curveColors[i%len(curveColors)]
		if rate := one.highestRate(); rate > 0 {
			label += fmt.Sprintf(": p99 under %g ms up to %s", micros(p99Bar)/1000, shortNumber(rate))
		}
		c.StrokeLine2(draw.LineStyle{Color: style.Color, Width: 2}, at.X, at.Y+5, at.X+14, at.Y+5)
		c.FillText(style, vg.Point{X: at.X + 19, Y: at.Y}, label)
		at.X += 1.2*style.Width(label) + 40 // a browser may take a wider font
	}
}

func shortNumber(n int) string {
	if n >= 1e6 {
		return fmt.Sprintf("%gM", float64(n)/1e6)
	}
	return fmt.Sprintf("%gk", float64(n)/1e3)
}

// newPanel plots one of latencyMetrics.
func newPanel(name string, metric int, curves []curve) (*plot.Plot, error) {
	p := plot.New()
	p.BackgroundColor = nil
	p.Title.Text, p.Title.TextStyle.Font, p.Title.TextStyle.Color = name, textStyle(11).Font, textColor
	p.X.Label.Text = "offered calls a second"
	var rates plot.ConstantTicks
	for _, rate := range []int{25_000, 50_000, 100_000, 200_000, 500_000, 1_000_000, 2_000_000, 5_000_000} {
		rates = append(rates, plot.Tick{Value: float64(rate), Label: shortNumber(rate)})
	}
	styleAxis(&p.X, rates)
	styleAxis(&p.Y, plot.ConstantTicks{{Value: 10, Label: "10 µs"}, {Value: 100, Label: "100 µs"}, {Value: 1000, Label: "1 ms"}, {Value: 10_000, Label: "10 ms"}})

	grid := plotter.NewGrid()
	grid.Vertical.Color, grid.Horizontal.Color = gridColor, gridColor
	bar := plotter.NewFunction(func(float64) float64 { return micros(p99Bar) })
	bar.Color, bar.Dashes, bar.Samples = textColor, []vg.Length{3, 3}, 2
	p.Add(grid, bar)
	lastRate := ladder[1]
	for i, c := range curves {
		var xys plotter.XYs
		for _, pt := range c.points {
			xys = append(xys, plotter.XY{X: float64(pt.rate), Y: max(pt.median(metric), lowestMicros)})
			lastRate = max(lastRate, pt.rate)
		}
		line, err := plotter.NewLine(xys)
		if err != nil {
			return nil, err
		}
		line.Color, line.Width = curveColors[i%len(curveColors)], 1.75
		p.Add(line)
	}
	p.X.Min, p.X.Max, p.Y.Min, p.Y.Max = float64(ladder[0]), float64(lastRate), lowestMicros, highestMicros
	return p, nil
}

func styleAxis(axis *plot.Axis, ticks plot.Ticker) {
	axis.Scale, axis.Tick.Marker, axis.Padding = plot.LogScale{}, ticks, 0
	axis.Color, axis.Tick.Color, axis.Tick.Length = gridColor, gridColor, 3
	axis.Tick.Label.Font, axis.Tick.Label.Color = textStyle(8.5).Font, textColor
	axis.Label.TextStyle.Font, axis.Label.TextStyle.Color = textStyle(9).Font, textColor
}
