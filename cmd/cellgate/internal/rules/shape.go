package rules

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/cellserver/cellserver/internal/rule/calendar"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
	"github.com/cellserver/cellserver/limiter"
)

// shape is what metadata.cellserver and each of its further limits say about counting.
type shape struct {
	algorithm, period, calendar, zone string
	burst                             int64 // -1 if absent
}

// notation reads the value of a key rule, such as 100/1m burst 20.
func (r *reader) notation(n *yaml.Node, mayBeUnlimited bool) (parsed notation.Rule, ok bool) {
	if n.Kind != yaml.ScalarNode {
		r.fail(n, "rule must be one limit, such as 100/1m burst 20; put further ones under metadata.cellserver.limits")
		return parsed, false
	}
	parsed, err := notation.Parse(n.Value)
	if err == nil && parsed.Unlimited && !mayBeUnlimited {
		err = errors.New("only rate_limit can be unlimited")
	}
	if err != nil {
		r.fail(n, "rule %.60q: %v", n.Value, err)
	}
	return parsed, err == nil
}

// shapeOf returns the long form of a rule in the notation, so that both get the same checks and keys.
func shapeOf(rule notation.Rule) shape {
	s := shape{algorithm: "gcra", period: rule.PeriodString(), burst: -1}
	if rule.Window {
		s.algorithm = rule.Kind.String()
	} else if rule.Burst != rule.Count {
		s.burst = rule.Burst
	}
	if rule.Calendar != nil {
		name, zone, _ := strings.Cut(s.period, "@")
		s.period, s.calendar, s.zone = "", name, cmp.Or(zone, "UTC") // as everywhere, not the first limit's
	}
	return s
}

// keysWith adds the keys of a shape to the other keys of its mapping.
func (s *shape) keysWith(others schema) schema {
	maps.Copy(others, schema{
		"algorithm": &s.algorithm, "period": &s.period, "calendar": &s.calendar, "zone": &s.zone, "burst": &s.burst,
	})
	return others
}

// shaped returns the window lim with the algorithm, period and burst of s. defaultZone is for a
// calendar period for which s has none.
func (r *reader) shaped(n *yaml.Node, lim Limit, s shape, defaultZone *time.Location) Limit {
	wasBucket := lim.Algorithm == limiter.GCRA // then it has had its warning
	err := s.setAlgorithm(&lim)
	if err == nil {
		err = s.setPeriod(&lim, defaultZone)
	}
	if err == nil {
		err = lim.validate()
	}
	if err != nil {
		r.fail(n, "%v", err)
		return lim
	}
	if lim.Algorithm == limiter.GCRA && !wasBucket {
		if warning := (notation.Rule{Count: lim.Count, Period: lim.Period}).RoundingWarning(); warning != "" {
			r.warn(n, "%s", warning)
		}
	}
	lim.setSuffix()
	return lim
}

// setAlgorithm sets the algorithm and the burst.
func (s *shape) setAlgorithm(lim *Limit) error {
	if s.algorithm != "" {
		i := slices.Index(algorithmNames[:], strings.ToLower(s.algorithm))
		if i < 0 {
			return fmt.Errorf("algorithm must be window, sliding, log or gcra, not %.60q", s.algorithm)
		}
		lim.Algorithm = limiter.Algorithm(i)
	} else if s.burst >= 0 {
		lim.Algorithm = limiter.GCRA
	}
	switch {
	case lim.Algorithm == limiter.Log && lim.Count > limitstate.MaxLogCount:
		return fmt.Errorf("log counts up to %d hits, not %d; use algorithm: sliding for more", limitstate.MaxLogCount, lim.Count)
	case lim.Algorithm == limiter.Log && lim.Lease:
		return errors.New("lease would make a log inexact; remove it, or use algorithm: sliding")
	case s.burst < 0:
		lim.Burst = lim.Count
	case lim.Algorithm == limiter.Window:
		return errors.New("a window has no burst; gcra has")
	case lim.Algorithm != limiter.GCRA:
		return fmt.Errorf("%s has no burst; gcra has", algorithmNames[lim.Algorithm])
	case s.burst == 0 || lim.Count == 0:
		return errors.New("a burst must be at least 1, and needs a count of at least 1")
	default:
		lim.Burst = s.burst
	}
	return nil
}

// setPeriod sets the period, or the calendar and zone, of a limit whose algorithm is set.
func (s *shape) setPeriod(lim *Limit, defaultZone *time.Location) (err error) {
	switch {
	case s.calendar == "" && s.zone != "":
		return errors.New("zone needs a calendar beside it, such as calendar: day")
	case s.calendar == "" && s.period == "":
		return nil
	case s.calendar == "":
		var ok bool
		if lim.Period, ok = ParsePeriod(s.period); !ok {
			return fmt.Errorf("period must be a number and one of ms, s, m, h, d or w, such as 15m or 1h30m, not %.60q; "+
				"for a month, write calendar: month", s.period)
		}
		return nil
	case s.period != "":
		return errors.New("a limit has a period or a calendar, not both")
	case lim.Algorithm == limiter.GCRA && s.algorithm == "":
		return errors.New("a calendar period has no burst; put a bucket with a period under limits")
	case lim.Algorithm != limiter.Window:
		return fmt.Errorf("calendar is for a window; give %s a period, such as 1d or 30d", algorithmNames[lim.Algorithm])
	}
	c, err := calendar.ParseInRule([]byte(s.calendar))
	if err != nil || strings.Contains(s.calendar, "@") {
		return fmt.Errorf("calendar must be day, week, month, year or month:1 to month:31, not %.60q; zone sets its time zone", s.calendar)
	}
	lim.Period, lim.Calendar, lim.FirstDay, lim.Zone = 0, limiter.CalendarPeriod(c.Period), c.FirstDay, defaultZone
	if s.zone != "" {
		if lim.Zone, err = loadZone(s.zone); err != nil {
			return fmt.Errorf("zone must be an IANA name such as Europe/Berlin, not %.60q", s.zone)
		}
	}
	return nil
}
