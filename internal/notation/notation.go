package notation

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/calendar"
	"github.com/cellserver/cellserver/internal/limitstate"
)

// These bounds are the library's, so that a client can apply any rule itself in an outage.
const (
	maxTokens = 1_000_000_000_000_000
	maxPeriod = 100 * 365 * 24 * time.Hour
)

// A Rule is a limit without a name or a key.
type Rule struct {
	Count    int64
	Burst    int64          // Count, unless the rule is a bucket with another
	Period   time.Duration  // 0 with a Calendar
	Calendar *gcra.Calendar // must not be changed
	Window   bool           // any algorithm but a bucket
	Kind     gcra.WindowKind
}

// Parse reads a rule. An error says what is wrong, and quotes at most a short piece of the text.
func Parse(text string) (r Rule, err error) {
	words := Words(text)
	if len(words) == 0 || !strings.Contains(words[0], "/") {
		return Rule{}, errors.New("a rule begins with a count and a period, such as 100/1m or 10000/month")
	}
	count, period, _ := strings.Cut(words[0], "/")
	if r.Count, err = parseTokens("count", count); err != nil {
		return Rule{}, err
	}
	r.Burst = r.Count
	if err = r.setPeriod(period); err == nil {
		err = r.setAlgorithm(words[1:])
	}
	if err == nil {
		err = r.check()
	}
	if err != nil {
		return Rule{}, err
	}
	return r, nil
}

// Words splits text at spaces and tabs.
func Words(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || c == '\t' })
}

// Lower is strings.ToLower for ASCII alone, so that no other letter turns into one of a keyword.
func Lower(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	return string(lower)
}

func parseTokens(what, digits string) (int64, error) {
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || n < 1 || n > maxTokens {
		return 0, fmt.Errorf("the %s must be a whole number from 1 to 10^15, not %.40q", what, digits)
	}
	return int64(n), nil
}

func (r *Rule) setPeriod(word string) (err error) {
	name, zone, hasZone := strings.Cut(word, "@")
	if hasZone {
		name += "@" + zoneInItsCase(zone)
	}
	switch r.Calendar, err = calendar.Parse([]byte(name)); {
	case err == nil:
		r.Window = true
	case err != calendar.ErrPeriod:
	case hasZone:
		err = errors.New("only day, week, month and year can have a time zone")
	default:
		if r.Period, err = ParseDuration(word); err != nil {
			err = fmt.Errorf("the period %w; or it is day, week, month or year", err)
		}
	}
	return err
}

// zoneInItsCase guesses the spelling of a zone that was typed in one case, since the zone database
// can be searched only by exact name.
func zoneInItsCase(zone string) string {
	lower := Lower(zone)
	spelled := []byte(lower)
	hasSlash := strings.Contains(zone, "/")
	for i, c := range spelled {
		switch {
		case c < 'a' || c > 'z':
		case zone != lower && zone[i] == c:
			return zone
		case !hasSlash || i == 0 || strings.IndexByte("/_-", lower[i-1]) >= 0:
			spelled[i] -= 'a' - 'A'
		}
	}
	return string(spelled)
}

func (r *Rule) setAlgorithm(words []string) (err error) {
	if len(words) == 0 {
		return nil
	}
	rest := words[1:]
	switch word := Lower(words[0]); {
	case word != "burst" && word != "window" && word != "sliding" && word != "log":
		return fmt.Errorf("unknown word %.40q: burst, window, sliding or log may follow the period", words[0])
	case word == "window":
		r.Window = true
	case r.Calendar != nil:
		return fmt.Errorf("a day, week, month or year is a window, so %s needs a period such as 1d", word)
	case word == "sliding":
		r.Window, r.Kind = true, gcra.Sliding
	case word == "log":
		r.Window, r.Kind = true, gcra.Log
	case len(rest) == 0:
		return errors.New("burst needs a number")
	default:
		if r.Burst, err = parseTokens("burst", rest[0]); err != nil {
			return err
		}
		rest = rest[1:]
	}
	if len(rest) > 0 {
		return fmt.Errorf("unexpected %.40q: a rule ends with one of burst, window, sliding and log", rest[0])
	}
	return nil
}

func (r *Rule) check() error {
	limit := r.Limit()
	switch {
	case r.Window && r.Period%time.Second != 0:
		return errors.New("the period of a window, sliding counter or log must be whole seconds")
	case r.Kind == gcra.Log && r.Count > limitstate.MaxLogCount:
		return errors.New("the count of a log is at most 1000; use sliding for more")
	case r.Calendar == nil && r.Count > int64(r.Period),
		r.Calendar != nil && gcra.Decide(0, 0, &limit, 0, new(gcra.Decision)) != nil:
		return errors.New("the rate is above one token a nanosecond")
	case float64(r.Burst)*float64(r.Period) > float64(maxPeriod)*float64(r.Count):
		return errors.New("the burst would take over 100 years to refill")
	}
	return nil
}

// Limit returns the rule as CL.PTHROTTLE has it.
func (r Rule) Limit() gcra.Limit {
	return gcra.Limit{
		MaxBurst: r.Burst - 1, Count: r.Count, Period: r.Period.Milliseconds(), Unit: gcra.Milliseconds,
		Window: r.Window, Kind: r.Kind, Calendar: r.Calendar,
	}
}

// String returns the canonical text, which is the same for equal rules.
func (r Rule) String() string {
	text := strconv.FormatInt(r.Count, 10) + "/" + r.PeriodString()
	switch {
	case r.Window && r.Calendar == nil:
		text += " " + Lower(r.Kind.String())
	case r.Burst != r.Count:
		text += " burst " + strconv.FormatInt(r.Burst, 10)
	}
	return text
}

// PeriodString returns the period as String writes it.
func (r Rule) PeriodString() string {
	if r.Calendar == nil {
		return FormatDuration(r.Period)
	}
	name := r.Calendar.String()
	period, _, _ := strings.Cut(name, "@")
	return Lower(period) + name[len(period):]
}
