//go:build ratelimit

package cellgate_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The words of random rules and requests. No key starts with another and an underscore, so no two
// entries are the same once key and value are joined by one.
var (
	randomKeys     = []string{"user", "x_y", "a.b", "route/*"}
	randomValues   = []string{"a", "ab", "abc", "b_c", "10.0.0.1", "a:b|c", "/é {x}=,", "a*"}
	randomPatterns = []string{"*", "a*", "*c", "a*c", "*b*", "10.*"}
	randomNames    = []string{"basic", "gold", "trial"}

	// Maps under one key have the same keys, because the reference merges into its own rules, which
	// changes its later answers.
	randomMetadata = []string{"{tier: 1}", "{tier: two, tags: [a, 1.5, true]}", "{owner: {team: x}}", "{owner: {team: w}, tier: ~}"}
)

// shadowUnit is the unit of the rules in shadow mode and of no others, so that an answer shows them.
const shadowUnit = "MONTH"

// randomRules makes a rule file, and then requests that mostly meet its rules.
type randomRules struct {
	*rand.Rand

	// looks says that there are looks, or else limits of 0, which refuse a look in cellgate alone.
	looks bool
	// metadata says that rules have metadata, or else metrics that are named after the request. The
	// reference loses the metadata of such rules.
	metadata bool
	// sameSplit says that both services split hits alike into within, near and over the limit. So
	// no request has a counter twice, and no descriptor brings more than one hit: after an
	// overdraft, cellgate does not know how many of them fitted.
	sameSplit bool

	paths [][][2]string // the keys and values that lead to each rule
	sent  []*commonv3.RateLimitDescriptor
}

func newRandomRules(seed uint64) *randomRules {
	r := &randomRules{Rand: rand.New(rand.NewPCG(seed, 0))}
	r.looks, r.metadata, r.sameSplit = !r.oneIn(3), r.oneIn(2), r.oneIn(2)
	return r
}

func (r *randomRules) oneIn(n int) bool { return r.IntN(n) == 0 }

func (r *randomRules) pick(words ...string) string { return words[r.IntN(len(words))] }

func (r *randomRules) count() int {
	if !r.looks && r.oneIn(8) {
		return 0
	}
	return 1 + r.IntN(12)
}

func (r *randomRules) file() string {
	var text strings.Builder
	text.WriteString("domain: api\n")
	r.writeLevel(&text, nil)
	return text.String()
}

func (r *randomRules) writeLevel(text *strings.Builder, parent [][2]string) {
	indent := strings.Repeat("    ", len(parent))
	text.WriteString(indent + "descriptors:\n")
	var siblings [][2]string
	for tries := 2 + r.IntN(10>>len(parent)); tries > 0 || len(siblings) == 0; tries-- {
		entry := [2]string{r.pick(randomKeys...), r.pick("", r.pick(randomValues...), r.pick(randomPatterns...))}
		// The reference takes such a key alone for a pattern over key and value.
		if slices.Contains(siblings, entry) || strings.Contains(entry[0], "*") && entry[1] == "" {
			continue
		}
		siblings = append(siblings, entry)
		path := append(slices.Clone(parent), entry)
		r.paths = append(r.paths, path)
		fmt.Fprintf(text, "%s  - key: %q\n", indent, entry[0])
		for _, field := range r.fields(entry[1]) {
			fmt.Fprintf(text, "%s    %s\n", indent, field)
		}
		if len(path) < 3 && r.oneIn(3) {
			r.writeLevel(text, path)
		}
	}
}

// fields returns the lines of a descriptor, except for its key and those nested in it.
func (r *randomRules) fields(value string) (lines []string) {
	if value != "" {
		lines = append(lines, fmt.Sprintf("value: %q", value))
	}
	if strings.Contains(value, "*") && r.oneIn(3) {
		lines = append(lines, "share_threshold: true")
	}
	for _, flag := range []string{"quota_mode", "detailed_metric", "value_to_metric"} {
		if r.oneIn(5) && (flag == "quota_mode" || !r.metadata) {
			lines = append(lines, flag+": true")
		}
	}
	if r.metadata && r.oneIn(2) {
		lines = append(lines, "metadata: "+r.pick(randomMetadata...))
	}
	if r.oneIn(8) {
		return lines
	}
	unit := r.pick("day", "Week", "YEAR")
	if r.oneIn(6) {
		lines, unit = append(lines, "shadow_mode: true"), shadowUnit
	}
	limit := fmt.Sprintf("unit: %s, requests_per_unit: %d", unit, r.count())
	if r.oneIn(10) {
		limit = "unlimited: true"
	}
	names := r.Perm(len(randomNames))
	if r.oneIn(2) {
		limit += ", name: " + randomNames[names[0]]
	}
	if r.oneIn(5) {
		limit += ", replaces: [{name: " + randomNames[names[1]] + "}]"
	}
	return append(lines, "rate_limit: {"+limit+"}")
}

func (r *randomRules) request() *rlsv3.RateLimitRequest {
	request := &rlsv3.RateLimitRequest{Domain: "api"}
	if r.oneIn(50) {
		request.Domain = r.pick("", "other")
	}
	if r.oneIn(4) {
		request.HitsAddend = r.Uint32N(5)
	}
	if r.oneIn(100) {
		return request
	}
	for range 1 + r.IntN(4) {
		descriptor := &commonv3.RateLimitDescriptor{Entries: r.entries()}
		if r.oneIn(5) {
			hits := uint64(1)
			if r.looks && r.oneIn(2) {
				hits = 0
			} else if !r.sameSplit {
				hits += r.Uint64N(4)
			}
			descriptor.HitsAddend = wrapperspb.UInt64(hits)
		}
		// On one counter, cellgate charges the hits that descriptors bring first, and as one sum.
		if slices.ContainsFunc(request.Descriptors, func(other *commonv3.RateLimitDescriptor) bool {
			return mayShareCounter(descriptor, other) && (r.sameSplit || descriptor.HitsAddend != nil || other.HitsAddend != nil)
		}) {
			continue
		}
		if units := overrideUnits(); r.oneIn(10) && len(units) > 0 {
			descriptor.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{
				RequestsPerUnit: uint32(r.count()), Unit: units[r.IntN(len(units))],
			}
		}
		request.Descriptors, r.sent = append(request.Descriptors, descriptor), append(r.sent, descriptor)
	}
	return request
}

// mayShareCounter compares only keys, as share_threshold gives different values one counter.
func mayShareCounter(a, b *commonv3.RateLimitDescriptor) bool {
	return slices.EqualFunc(a.Entries, b.Entries, func(a, b *commonv3.RateLimitDescriptor_Entry) bool { return a.Key == b.Key })
}

// mayRepeatCounter reports whether two descriptors of a request may share a counter.
func mayRepeatCounter(request *rlsv3.RateLimitRequest) bool {
	for i, a := range request.Descriptors {
		if slices.ContainsFunc(request.Descriptors[:i], func(b *commonv3.RateLimitDescriptor) bool { return mayShareCounter(a, b) }) {
			return true
		}
	}
	return false
}

// entries repeats recent ones half of the time, so that counters fill and appear twice in a request.
func (r *randomRules) entries() (entries []*commonv3.RateLimitDescriptor_Entry) {
	if len(r.sent) > 0 && r.oneIn(2) {
		return r.sent[len(r.sent)-1-r.IntN(min(6, len(r.sent)))].Entries
	}
	path := r.paths[r.IntN(len(r.paths))]
	if r.oneIn(10) {
		path = append(slices.Clone(path), [2]string{r.pick(randomKeys...)})[r.IntN(len(path)+2):]
	}
	for _, entry := range path {
		if !slices.Contains(randomValues, entry[1]) || r.oneIn(5) {
			entry[1] = r.pick(randomValues...)
		}
		// Under detailed_metric, the reference ends the label of an empty value in an underscore.
		if r.metadata && r.oneIn(10) {
			entry[1] = ""
		}
		entries = append(entries, &commonv3.RateLimitDescriptor_Entry{Key: entry[0], Value: entry[1]})
	}
	return entries
}

// overrideUnits leaves out a unit whose window began together with another's. The reference names
// a counter by that instant, so it would share one between the two.
func overrideUnits() (units []typev3.RateLimitUnit) {
	now := time.Now().Unix()
	for _, unit := range []typev3.RateLimitUnit{typev3.RateLimitUnit_DAY, typev3.RateLimitUnit_YEAR} {
		if !slices.ContainsFunc([]string{"DAY", "WEEK", shadowUnit, "YEAR"}, func(other string) bool {
			return other != unit.String() && now%windowSeconds[other] == now%windowSeconds[unit.String()]
		}) {
			units = append(units, unit)
		}
	}
	return units
}
