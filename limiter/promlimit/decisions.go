package promlimit

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cellserver/cellserver/limiter"
)

const (
	otherName    = "_other"
	maxNameBytes = 256 // every scrape repeats a name in each of its series
)

type result uint8

const (
	allowed result = iota
	limited
	failed
	blocked
)

var resultNames = [...]string{"allowed", "limited", "failed", "blocked"}

// labels identifies one series of decisions_total.
type labels struct {
	name   string
	result result
	shadow bool
	source limiter.Source
}

// decisionCounters is decisions_total, with a bounded number of names. It keeps the counters that it
// has used, which is cheaper than having the vector validate and hash the labels each time.
type decisionCounters struct {
	vec      *prometheus.CounterVec
	maxNames int

	mu       sync.RWMutex
	names    map[string]bool
	counters map[labels]prometheus.Counter
}

func newDecisionCounters(maxNames int) *decisionCounters {
	return &decisionCounters{
		vec: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "decisions_total",
			Help: "Calls that a limit allowed or refused, by result and by what decided.",
		}, []string{"limit", "result", "source"}),
		maxNames: maxNames,
		names:    map[string]bool{},
		counters: map[labels]prometheus.Counter{},
	}
}

// count counts all limits of an allowed call, and the refusing limits of a refused one.
func (c *decisionCounters) count(d limiter.Decision, shadow bool) {
	over := d.OverLimit()
	for i := range d.Limits {
		s := &d.Limits[i]
		l := labels{name: s.Name, shadow: shadow, source: s.Source}
		switch {
		case d.Allowed:
			l.result = allowed
		case d.Blocked && s.Exceeded:
			l.result = blocked
		case s.Exceeded:
			l.result = limited
		case !over && (i == d.Decisive || s.Source == limiter.SourceFailClosed):
			l.result = failed
		default:
			continue
		}
		c.counter(l).Inc()
	}
}

func (c *decisionCounters) counter(l labels) prometheus.Counter {
	c.mu.RLock()
	counter := c.counters[l]
	if counter == nil && c.overflows(l.name) {
		l.name = otherName
		counter = c.counters[l]
	}
	c.mu.RUnlock()
	if counter == nil {
		counter = c.add(l)
	}
	return counter
}

func (c *decisionCounters) add(l labels) prometheus.Counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l.name == otherName || c.overflows(l.name) {
		l.name = otherName
	} else {
		l.name = strings.Clone(l.name) // it may be part of a large request
		c.names[l.name] = true
	}
	resultName := resultNames[l.result]
	if l.shadow {
		resultName = "shadow_" + resultName
	}
	counter := c.vec.WithLabelValues(labelValue(l.name), resultName, l.source.String())
	c.counters[l] = counter
	return counter
}

// label returns the label value for a limit's name, which is the same every time.
func (c *decisionCounters) label(name string) string {
	c.mu.RLock()
	known, overflows := c.names[name], c.overflows(name)
	c.mu.RUnlock()
	if !known && !overflows && name != otherName {
		c.mu.Lock()
		if overflows = c.overflows(name); !overflows {
			name = strings.Clone(name)
			c.names[name] = true
		}
		c.mu.Unlock()
	}
	if overflows {
		return otherName
	}
	return labelValue(name)
}

// overflows reports whether name gets no label value of its own. The caller holds mu.
func (c *decisionCounters) overflows(name string) bool {
	return name == "" || len(name) > maxNameBytes || len(c.names) >= c.maxNames && !c.names[name]
}
