package refusallog

import (
	"cmp"
	"log/slog"
	"slices"
	"time"

	"github.com/cellserver/cellserver/internal/policy/describe"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/internal/server/logging"
	"github.com/cellserver/cellserver/internal/server/notify"
)

type line struct {
	*entry
	count uint64
}

// heaviest returns up to MaxLines lines of all tables, the highest count first, and the refusals that
// are in none of them.
func heaviest(tables []*table) (lines []line, others uint64) {
	for _, t := range tables {
		others += t.total
		for i := range t.entries {
			e := &t.entries[i]
			lines = append(lines, line{e, t.counters[t.find(e.hash)].count})
		}
	}
	slices.SortFunc(lines, func(a, b line) int { return cmp.Compare(b.count, a.count) })
	lines = lines[:min(len(lines), MaxLines)]
	for _, l := range lines {
		others -= l.count
	}
	return lines, others
}

// record has the caller as cellserver top prints it, so that cellserver usage takes it.
func (l line) record(privacy string) logging.Record {
	key := describe.Key(string(l.key))
	caller := cmp.Or(key.Customer, key.Hashed, key.Name)
	if privacy != "no" {
		name, _ := describe.ParseName(caller) // describe has written it
		caller = describe.Name(notify.ShownKey(name, privacy))
	} else if caller == key.Name && key.Inexact != "" {
		caller += notify.CutMark
	}
	fields := []slog.Attr{slog.String("caller", caller), slog.Uint64("count", l.count), slog.String("reason", cmp.Or(key.Reason, "limit"))}
	if key.Limit != "" {
		fields = append(fields, slog.String("limit", key.Limit))
	}
	if rule, ok := notation.OfLimit(l.limit); ok && l.hasLimit {
		fields = append(fields, slog.String("rule", rule.String()))
	}
	since := time.Unix(0, l.sinceNs).UTC().Format(time.RFC3339)
	return logging.Record{Message: "Refused calls", Fields: append(fields, slog.Int("db", l.db), slog.String("since", since))}
}
