package main

import (
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A curve is one server's latency against offered load.
type curve struct {
	server string
	points []point
}

// A point has calls a second, and microseconds.
type point struct{ rate, p50, p99 float64 }

// goalMicros is the p99 that users plan by.
const goalMicros = 1000

// readCurves reads captions, each behind "# ", and CSV with a head: server, rate, p50, p99, p99.9.
func readCurves(text string) (captions []string, curves []curve, err error) {
	for line := range strings.Lines(text) {
		if caption, ok := strings.CutPrefix(line, "# "); ok {
			captions = append(captions, strings.TrimSpace(caption))
		}
	}
	reader := csv.NewReader(strings.NewReader(text))
	reader.Comment, reader.FieldsPerRecord = '#', 5
	records, err := reader.ReadAll()
	if err != nil {
		return nil, nil, err
	}
	if len(records) < 2 {
		return nil, nil, errors.New("there are no points")
	}
	for _, record := range records[1:] {
		var p point
		for i, figure := range []*float64{&p.rate, &p.p50, &p.p99} {
			if *figure, err = strconv.ParseFloat(record[1+i], 64); err != nil || !(*figure > 0) || math.IsInf(*figure, 0) {
				return nil, nil, fmt.Errorf("%s: %q is not a positive number", record[0], record[1+i])
			}
		}
		if len(curves) == 0 || curves[len(curves)-1].server != record[0] {
			curves = append(curves, curve{server: record[0]})
		}
		last := &curves[len(curves)-1]
		last.points = append(last.points, p)
	}
	return captions, curves, nil
}

// plannedRate is the number of calls a second by which users plan.
const plannedRate = 200_000

// summary says how far the p99 stays under the goal. If it never does, it gives the p99 at plannedRate,
// or at the last rate before that at which the median is under the goal.
func (c curve) summary() string {
	within := slices.IndexFunc(c.points, func(p point) bool { return p.p99 >= goalMicros })
	switch within {
	case 0:
		p := c.points[0]
		for _, later := range c.points {
			if later.p50 < goalMicros && later.rate <= plannedRate {
				p = later
			}
		}
		return fmt.Sprintf("p99 of %.1f ms at %gk", p.p99/1000, p.rate/1000)
	case -1:
		within = len(c.points)
	}
	return fmt.Sprintf("p99 under 1 ms up to %gk", c.points[within-1].rate/1000)
}

// The layout, in pixels, and the range of latencies, in microseconds. Curves leave it at the top.
const (
	chartLeft, chartRight, chartTop, chartBottom = 66, 620, 62, 342
	labelHeight                                  = 42
	lowestMicros, highestMicros                  = 10.0, 100_000.0
)

const latencyStyle = style + `
text{font-size:13px}.name{font-size:15px}.title{font-size:18px;font-weight:700}.end{text-anchor:end}
.grid{stroke:#808a96;stroke-opacity:.22}.goal{stroke-dasharray:6 4}
.c0{color:#2f7fe0}.c1{color:#d25f14}.c2{color:#1a9160}.c3{color:#737d8a}.ink{fill:currentColor}
.p99,.p50,.leader{fill:none;stroke:currentColor;stroke-width:2.75;stroke-linejoin:round;stroke-linecap:round}
.p50{stroke-width:1.25;stroke-opacity:.7}.leader{stroke-width:1;stroke-dasharray:1 4}`

func yOfLatency(micros float64) int {
	share := math.Log(max(micros, lowestMicros)/lowestMicros) / math.Log(highestMicros/lowestMicros)
	return chartBottom - int(math.Round(share*(chartBottom-chartTop)))
}

// drawLatency returns the plot of the points as an SVG document.
func drawLatency(points string) (string, error) {
	captions, curves, err := readCurves(points)
	if err != nil {
		return "", err
	}
	var rates []float64
	for _, c := range curves {
		for _, pt := range c.points {
			rates = append(rates, pt.rate)
		}
	}
	slices.Sort(rates)
	rates = slices.Compact(rates)
	xOfRate := func(rate float64) int { return chartLeft + int(rate/rates[len(rates)-1]*(chartRight-chartLeft)) }

	const title = "Latency against offered load"
	var p picture
	p.begin(chartBottom+60+18*len(captions), title, latencyStyle)
	p.text(8, 22, "title", title)
	p.text(8, 42, "", "Thick lines are the 99th percentile, thin lines the median. Lower is better.")
	for i, label := range []string{"10 µs", "100 µs", "1 ms", "10 ms", "100 ms"} {
		micros := lowestMicros * math.Pow10(i)
		line, text := "grid", "end"
		if micros == goalMicros {
			line, text = "span goal", "end name"
		}
		p.path(line, "M%d %d.5H%d", chartLeft, yOfLatency(micros), chartRight)
		p.text(chartLeft-8, yOfLatency(micros)+5, text, label)
	}
	labelled := 0 // where the last label is
	for _, rate := range rates {
		p.path("grid", "M%d.5 %dV%d", xOfRate(rate), chartTop, chartBottom+4)
		if xOfRate(rate)-labelled >= 36 {
			labelled = xOfRate(rate)
			p.text(labelled, chartBottom+19, "middle", fmt.Sprintf("%gk", rate/1000))
		}
	}
	p.text(chartRight+24, chartBottom+19, "", "calls a second")
	for i, caption := range captions {
		p.text(8, chartBottom+52+18*i, "", caption)
	}

	type end struct{ curve, x, y int }
	var ends []end
	for i, c := range curves {
		p.curve(fmt.Sprint("p50 c", i%4), c, xOfRate, func(pt point) float64 { return pt.p50 })
		x, y := p.curve(fmt.Sprint("p99 c", i%4), c, xOfRate, func(pt point) float64 { return pt.p99 })
		for _, pt := range c.points {
			if pt.p99 <= highestMicros {
				p.path(fmt.Sprint("ink c", i%4), "M%d %dm-4 0a4 4 0 0 0 8 0a4 4 0 0 0-8 0", xOfRate(pt.rate), yOfLatency(pt.p99))
			}
		}
		ends = append(ends, end{i, x, y})
	}
	// Each label is level with the end of its curve, or as little below it as the others allow.
	slices.SortFunc(ends, func(a, b end) int { return (a.y-b.y)*width + a.x - b.x })
	y := chartTop - labelHeight
	for _, e := range ends {
		y = max(e.y, y+labelHeight)
		p.path(fmt.Sprint("leader c", e.curve%4), "M%d %dH%dL%d %d", e.x, e.y, chartRight, chartRight+18, y)
		p.text(chartRight+24, y+5, fmt.Sprint("name ink c", e.curve%4), curves[e.curve].server)
		p.text(chartRight+24, y+22, "", curves[e.curve].summary())
	}
	p.WriteString("</svg>\n")
	return p.String(), nil
}

// curve draws one percentile until it leaves the chart, and returns where it ends.
func (p *picture) curve(class string, c curve, xOfRate func(float64) int, micros func(point) float64) (x, y int) {
	var line []string
	for i, pt := range c.points {
		nextX, nextY := xOfRate(pt.rate), yOfLatency(micros(pt))
		if nextY < chartTop && i > 0 {
			nextX = x + (nextX-x)*(y-chartTop)/(y-nextY)
		}
		x, y = nextX, max(nextY, chartTop)
		if line = append(line, fmt.Sprint(x, y)); nextY < chartTop {
			break
		}
	}
	p.path(class, "M%s", strings.Join(line, "L"))
	return x, y
}
