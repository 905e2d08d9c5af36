package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
)

// perMinute is the rate that every panel's limit is set to.
const perMinute = 60

// A panel is one algorithm in the plot.
type panel struct {
	name, setting string
	decide        decider
}

func panels() []panel {
	return []panel{
		{"GCRA", "max_burst 14", throttle(bucket(14, perMinute))},
		{"WINDOW", "resets on the minute", throttle(window(gcra.Fixed, perMinute))},
		{"INCR", "resets 60 s after call 1", counter(perMinute)},
		{"SLIDING", "weighs the last window", throttle(window(gcra.Sliding, perMinute))},
		{"LOG", "remembers each call", throttle(window(gcra.Log, perMinute))},
		{"CL.SCHEDULE", "calls wait up to 15 s", schedule(bucket(0, perMinute), 15*time.Second)},
		{"Permits", "5 at once, 5 s a call", permits(5, 5*time.Second)},
	}
}

// The layout, in pixels.
const (
	width       = 900
	headHeight  = 84
	footHeight  = 26
	panelHeight = 80
	plotHeight  = 64 // of a panel's bars
	plotLeft    = 170
	gaugeLeft   = 790

	bin       = 2 * time.Second
	binWidth  = 4
	callPixel = 3 // the height of one call in a bin
)

// Each colour has a contrast of about 4 on both white and near black. A media query would not do:
// it follows the system's theme, which need not be the page's.
const style = `text{font:12px system-ui,-apple-system,"Segoe UI",Helvetica,Arial,sans-serif;fill:#737d8a}
.name{font-size:14px;font-weight:700}.peak{font-size:17px;font-weight:700}
.middle{text-anchor:middle}
.offered{fill:#808a96;fill-opacity:.36}.admitted,.within{fill:#2f7fe0}.over{fill:#d25f14}
.line{stroke:#808a96;stroke-opacity:.5;fill:none}.minute{stroke-dasharray:2 3}
.span{stroke:#737d8a;stroke-width:1.5;fill:none}`

func xOf(at time.Duration) int { return plotLeft + int(at*binWidth/bin) }

// A picture is an SVG document in the making.
type picture struct{ strings.Builder }

func (p *picture) begin(height int, title, style string) {
	fmt.Fprintf(p, "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" viewBox=\"0 0 %[1]d %[2]d\" role=\"img\">\n",
		width, height)
	fmt.Fprintf(p, "<title>%s</title>\n<style>\n%s\n</style>\n", title, style)
}

func (p *picture) text(x, y int, class, text string) {
	fmt.Fprintf(p, "<text x=\"%d\" y=\"%d\" class=%q>%s</text>\n", x, y, class, strings.NewReplacer("&", "&amp;", "<", "&lt;").Replace(text))
}

func (p *picture) path(class, format string, args ...any) {
	fmt.Fprintf(p, "<path class=%q d=%q/>\n", class, fmt.Sprintf(format, args...))
}

// box draws a rectangle from its lower left corner.
func (p *picture) box(class string, x, y, w, h int) {
	p.path(class, "M%d %dv-%dh%dv%dz", x, y, h, w, h)
}

// bracket marks a stretch of time below y.
func (p *picture) bracket(x, y, w int) { p.path("span", "M%d %dv4h%dv-4", x, y, w) }

// draw returns the plot as an SVG document.
func draw() (string, error) {
	calls, all := traffic(), panels()
	bottom := headHeight + len(all)*panelHeight
	var p picture
	p.begin(bottom+footHeight, "What each algorithm admits from the same traffic", style)
	p.head(len(calls))
	for at := time.Duration(0); at <= length; at += period {
		p.path("line minute", "M%d.5 %dV%d", xOf(at), headHeight, bottom)
		p.text(xOf(at), bottom+16, "middle", fmt.Sprintf("%d min", at/time.Minute))
	}
	for i, one := range all {
		starts, err := admit(one.decide, calls)
		if err != nil {
			return "", fmt.Errorf("%s: %w", one.name, err)
		}
		p.panel(one, headHeight+i*panelHeight+plotHeight, calls, starts)
	}
	p.WriteString("</svg>\n")
	return p.String(), nil
}

func (p *picture) head(calls int) {
	p.text(8, 22, "name", fmt.Sprintf("The same %d calls, limited to %d a minute", calls, perMinute))
	p.box("offered", 8, 44, 10, 10)
	p.text(23, 43, "", "offered")
	p.box("admitted", 80, 44, 10, 10)
	p.text(95, 43, "", "admitted")
	p.bracket(168, 37, 22)
	p.text(196, 43, "", "the 60 s with the most admitted")
	p.path("span", "M420 50h4v-%dh-4", 10*callPixel)
	p.text(432, 43, "", fmt.Sprintf("10 calls in %.0f s", bin.Seconds()))
	for _, b := range bursts {
		p.text(xOf((b.from+b.to)/2), headHeight-8, "middle", b.name)
	}
	p.text(gaugeLeft, headHeight-8, "", "peak in any 60 s")
}

// panel draws an algorithm, with its bars standing on base.
func (p *picture) panel(one panel, base int, calls, starts []time.Duration) {
	p.text(8, base-30, "name", one.name)
	p.text(8, base-14, "", one.setting)
	p.bars("offered", base, calls)
	p.bars("admitted", base, starts)
	p.path("line", "M%d %d.5H%d", plotLeft, base, xOf(length))

	most, from := peak(starts, period)
	p.bracket(xOf(from), base+3, xOf(min(length, from+period))-xOf(from))
	class := "within"
	if most > perMinute {
		class = "over"
	}
	const gaugeWidth = 50 // of the limit
	p.text(gaugeLeft, base-28, "peak "+class, fmt.Sprint(most))
	p.text(gaugeLeft+gaugeWidth-4, base-28, "", fmt.Sprintf("limit %d", perMinute))
	p.box("within", gaugeLeft, base-12, min(most, perMinute)*gaugeWidth/perMinute, 8)
	if most > perMinute {
		p.box("over", gaugeLeft+gaugeWidth, base-12, (most-perMinute)*gaugeWidth/perMinute, 8)
	}
	p.path("span", "M%d %dv14", gaugeLeft+gaugeWidth, base-23)
}

// bars draws how many of the times lie in each bin, as one outline.
func (p *picture) bars(class string, base int, times []time.Duration) {
	counts := make([]int, length/bin)
	for _, at := range times {
		if at < length {
			counts[at/bin]++
		}
	}
	var outline strings.Builder
	for _, n := range counts {
		fmt.Fprintf(&outline, "V%dh%d", base-n*callPixel, binWidth)
	}
	p.path(class, "M%d %d%sV%dz", plotLeft, base, outline.String(), base)
}
