package replay

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// A chart has its positions in percent, from the left and from the bottom, so that it fits any screen.
type chart struct {
	title string
	bars  []mark
	x, y  []mark
}

// A mark is a bar's height with its tooltip, or a place on an axis with its label.
type mark struct {
	percent float64
	text    string
}

func markAt(part, whole float64, text string) mark {
	return mark{math.Round(10000*part/whole) / 100, text}
}

func timeChart(subject string, t timeline) chart {
	c := chart{title: subject + " per " + notation.FormatDuration(time.Duration(t.stepNanos())) + ", in UTC"}
	half := roundUp((slices.Max(t.counts) + 1) / 2)
	c.y = []mark{{0, "0"}, {50, short(half)}, {100, short(2 * half)}}
	layout := "Jan 2 15:04"
	if step := time.Duration(t.stepNanos()); step < time.Minute {
		layout = time.TimeOnly
	} else if step >= 24*time.Hour {
		layout = time.DateOnly
	}
	every := labelSteps(t)
	for i, n := range t.counts {
		at := utc(t.startNanos + int64(i)*t.stepNanos()).Format(layout)
		c.bars = append(c.bars, markAt(float64(n), float64(2*half), at+": "+number(n)))
		if (t.startNanos/t.stepNanos()+int64(i))%every == 0 {
			c.x = append(c.x, markAt(float64(i), float64(len(t.counts)), at))
		}
	}
	return c
}

// labelSteps returns how many steps lie between two labels, so that those fall on round times.
func labelSteps(t timeline) int64 {
	const maxLabels = 5
	step, least := stepSeconds[t.level], int64(len(t.counts)+maxLabels-1)/maxLabels
	for _, seconds := range stepSeconds[t.level:] {
		for times := int64(1); times <= 3; times++ {
			if times*seconds/step >= least {
				return times * seconds / step
			}
		}
	}
	return least
}

// limitChart shows how many callers exceed each limit. Both axes are logarithmic, since the choice is
// about the last few callers.
func limitChart(s spread) chart {
	c := chart{title: "Callers over a limit per " + s.Period}
	const bars, heightOfOne = 120, 0.5
	width := math.Floor(math.Log10(float64(max(1, s.Max)))) + 1
	height := math.Ceil(math.Log10(float64(len(s.sorted)))) + heightOfOne
	for i := range bars {
		limit := int64(math.Round(math.Pow(10, width*float64(i)/bars)))
		n := countAbove(s.sorted, limit)
		text := fmt.Sprintf("%s per %s: %s", number(limit), s.Period, describe.Plural(n, "caller"))
		c.bars = append(c.bars, markAt(max(0, math.Log10(float64(n))+heightOfOne), height, text))
	}
	for power := 0.0; power <= width; power += math.Ceil(width / 6) {
		c.x = append(c.x, markAt(power, width, short(int64(math.Pow(10, power)))))
	}
	for power := 0.0; power < height; power++ {
		c.y = append(c.y, markAt(power+heightOfOne, height, short(int64(math.Pow(10, power)))))
	}
	return c
}

// short writes a round number for an axis.
func short(n int64) string {
	value, unit := float64(n), ""
	for _, next := range "kMGTPE" {
		if value >= 1000 {
			value, unit = value/1000, string(next)
		}
	}
	return fmt.Sprintf("%.3g%s", value, unit)
}
