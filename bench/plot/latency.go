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
	server string // its name and its setup: "cellserver, bare"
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
	chartLeft, chartGap, chartTop, chartBottom = 66, 36, 132, 382
	lowestMicros, highestMicros                = 10.0, 100_000.0
)

const latencyStyle = style + `
text{font-size:13px}.name{font-size:15px}.title{font-size:18px;font-weight:700}.end{text-anchor:end}
.grid{stroke:#808a96;stroke-opacity:.22}
.c0{color:#2f7fe0}.c1{color:#d25f14}.ink{fill:currentColor}
.p99,.p50{fill:none;stroke:currentColor;stroke-width:2.75;stroke-linejoin:round;stroke-linecap:round}
.p50{stroke-width:1.25;stroke-opacity:.7}`

var latencyLabels = []string{"10 µs", "100 µs", "1 ms", "10 ms", "100 ms"}

func yOfLatency(micros float64) int {
	share := math.Log(max(micros, lowestMicros)/lowestMicros) / math.Log(highestMicros/lowestMicros)
	return chartBottom - int(math.Round(share*(chartBottom-chartTop)))
}

// drawLatency returns the plot of the points as an SVG document. Each setup has a chart of its own, so
// that only servers that are set up alike stand beside each other.
func drawLatency(points string) (string, error) {
	captions, curves, err := readCurves(points)
	if err != nil {
		return "", err
	}
	var setups []string
	bySetup := map[string][]curve{}
	for _, c := range curves {
		_, setup, _ := strings.Cut(c.server, ", ")
		if bySetup[setup] == nil {
			setups = append(setups, setup)
		}
		bySetup[setup] = append(bySetup[setup], c)
	}

	const title = "Latency against offered load"
	var p picture
	p.begin(chartBottom+64+18*len(captions), title, latencyStyle)
	p.text(8, 22, "title", title)
	p.text(8, 42, "", "Thick lines are the 99th percentile, thin lines the median. Lower is better.")
	for i, label := range latencyLabels {
		p.text(chartLeft-8, yOfLatency(lowestMicros*math.Pow10(i))+5, "end", label)
	}
	each := (width - chartLeft) / len(setups)
	for i, setup := range setups {
		p.chart(chartLeft+i*each, chartLeft+(i+1)*each-chartGap, bySetup[setup])
	}
	for i, caption := range captions {
		p.text(8, chartBottom+68+18*i, "", caption)
	}
	p.WriteString("</svg>\n")
	return p.String(), nil
}

// chart draws two curves between left and right, below their names. Apart from the grid, every line
// in it is data.
func (p *picture) chart(left, right int, curves []curve) {
	rates := []float64{0}
	for _, c := range curves {
		for _, pt := range c.points {
			rates = append(rates, pt.rate)
		}
	}
	slices.Sort(rates)
	rates = slices.Compact(rates)
	xOfRate := func(rate float64) int { return left + int(rate/rates[len(rates)-1]*float64(right-left)) }
	for i := range latencyLabels {
		p.path("grid", "M%d %d.5H%d", left, yOfLatency(lowestMicros*math.Pow10(i)), right)
	}
	labelled := 0 // where the last label is
	for _, rate := range rates {
		if xOfRate(rate)-labelled >= 36 {
			labelled = xOfRate(rate)
			p.path("grid", "M%d.5 %dV%d", labelled, chartTop, chartBottom+4)
			if rate > 0 {
				p.text(labelled, chartBottom+19, "middle", fmt.Sprintf("%gk", rate/1000))
			}
		}
	}
	p.text((left+right)/2, chartBottom+38, "middle", "calls a second")
	for i, c := range curves {
		colour := fmt.Sprint(" c", i%2)
		p.text(left, chartTop-40+22*i, "name ink"+colour, c.server)
		p.text(right, chartTop-40+22*i, "end", c.summary())
		p.curve("p50"+colour, c, xOfRate, func(pt point) float64 { return pt.p50 })
		p.curve("p99"+colour, c, xOfRate, func(pt point) float64 { return pt.p99 })
		for _, pt := range c.points {
			if pt.p99 <= highestMicros {
				p.path("ink"+colour, "M%d %dm-4 0a4 4 0 0 0 8 0a4 4 0 0 0-8 0", xOfRate(pt.rate), yOfLatency(pt.p99))
			}
		}
	}
}

// curve draws one percentile until it leaves the chart.
func (p *picture) curve(class string, c curve, xOfRate func(float64) int, micros func(point) float64) {
	var x, y int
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
}
