package metrics

import (
	"maps"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
)

// These bound the names that hold values from requests.
const (
	maxRequestNames = 2000
	maxNameBytes    = 512
)

// Hits is what one descriptor did to the limit that is reported for it.
type Hits struct {
	// Path is that of its rule, or WithoutRule. Name is the same, or has values from the request; once
	// there are too many of those, the hits are counted under Path.
	Path, Name string

	Hits         int64
	Limit, Room  int64 // tokens in all, and those that there were for the descriptor
	Over, Shadow bool
}

// WithoutRule is the Path of descriptors that bring their own limit and meet no rule.
func WithoutRule(domain string) string { return domain + "._other" }

// Count records hits. Of a descriptor that is over, those that did not fit count as over the limit.
func (m *Metrics) Count(h Hits) {
	s := m.hits.find(h.Path, h.Name)
	fit := h.Hits
	if h.Over {
		fit = min(h.Hits, h.Room)
		s.add(overLimit, h.Hits-fit)
		if h.Shadow {
			s.add(shadowMode, h.Hits-fit)
		}
	} else {
		s.add(withinLimit, h.Hits)
	}
	s.add(totalHits, h.Hits)
	threshold := int64(float32(h.Limit) * m.hits.nearRatio)
	s.add(nearLimit, min(fit, h.Limit-h.Room+fit-threshold))
}

const (
	totalHits = iota
	withinLimit
	nearLimit
	overLimit
	shadowMode
)

var hitDescs = [...]*prometheus.Desc{
	totalHits:   hitDesc("total_hits", "Hits on a rule."),
	withinLimit: hitDesc("within_limit", "Hits that fit the limit."),
	nearLimit:   hitDesc("near_limit", "Hits that fit the limit, but lay above NEAR_LIMIT_RATIO of it."),
	overLimit:   hitDesc("over_limit", "Hits that did not fit the limit."),
	shadowMode:  hitDesc("shadow_mode", "Hits that did not fit the limit of a rule in shadow mode."),
}

func hitDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(standard+"rate_limit_"+name, help, []string{"domain", "key1", "key2"}, nil)
}

// A series is the counters of one set of labels. Names that differ below their second level share it.
type series struct {
	labels [3]string
	counts [len(hitDescs)]atomic.Uint64
}

func (s *series) add(which int, n int64) {
	if n > 0 {
		s.counts[which].Add(uint64(n))
	}
}

type seriesName struct{ path, name string }

// A hitTable is the collector of all series by rule.
type hitTable struct {
	nearRatio float32
	dropped   prometheus.Counter

	mu           sync.RWMutex
	byName       map[seriesName]*series
	byLabels     map[[3]string]*series
	requestNames int // in byName
}

func newHitTable(nearRatio float32, dropped prometheus.Counter) *hitTable {
	return &hitTable{
		nearRatio: nearRatio, dropped: dropped, byName: map[seriesName]*series{}, byLabels: map[[3]string]*series{},
	}
}

func (t *hitTable) find(path, name string) *series {
	t.mu.RLock()
	s, full := t.byName[seriesName{path, name}], t.requestNames >= maxRequestNames
	t.mu.RUnlock()
	if s == nil && (name == path || !full && len(name) <= maxNameBytes) {
		s = t.add(path, name)
	}
	if s == nil {
		t.dropped.Inc()
		return t.find(path, path)
	}
	return s
}

// add returns the series for a name, or nil if there is no room for it.
func (t *hitTable) add(path, name string) *series {
	labels := labelsOf(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	key := seriesName{path, name}
	if t.byName[key] == nil && name != path {
		if t.requestNames >= maxRequestNames {
			return nil
		}
		t.requestNames++
	}
	if t.byLabels[labels] == nil {
		t.byLabels[labels] = &series{labels: labels}
	}
	t.byName[key] = t.byLabels[labels]
	return t.byName[key]
}

var (
	ipv4       = regexp.MustCompile(`(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})`)
	separators = strings.NewReplacer(":", "_", "|", "_")
)

// labelsOf splits a name as envoyproxy/ratelimit does: at every dot but those of an IPv4 address.
func labelsOf(name string) (labels [3]string) {
	name = separators.Replace(strings.Map(printable, strings.ToValidUTF8(name, "\uFFFD")))
	copy(labels[:], strings.Split(ipv4.ReplaceAllString(name, "${1}_${2}_${3}_${4}"), "."))
	return labels
}

// printable replaces control characters, which the text format would pass on to a terminal.
func printable(r rune) rune {
	if unicode.IsControl(r) {
		return unicode.ReplacementChar
	}
	return r
}

// retain drops the series that none of these paths uses.
func (t *hitTable) retain(paths map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byName, func(key seriesName, _ *series) bool { return !paths[key.path] })
	clear(t.byLabels)
	t.requestNames = 0
	for key, s := range t.byName {
		if t.byLabels[s.labels] = s; key.name != key.path {
			t.requestNames++
		}
	}
}

// Describe implements prometheus.Collector.
func (t *hitTable) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range hitDescs {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (t *hitTable) Collect(out chan<- prometheus.Metric) {
	t.mu.RLock()
	all := maps.Clone(t.byLabels)
	t.mu.RUnlock()
	for labels, s := range all {
		for which, desc := range hitDescs {
			out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(s.counts[which].Load()), labels[:]...)
		}
	}
}
