package notation

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/rule/calendar"
)

var (
	// parts splits a rule into its count, its period or else the unit of rps, and what follows.
	parts = regexp.MustCompile(`(?i)^([^ /]+?) ?` +
		`(?:(?:r|reqs?|requests?|calls?|tokens?)?(?: ?/ ?| per )((?:[\d.,_]+ )?[^ ]+)|[rqt]p([smh]))(?: (.+))?$`)
	// calendarPeriod has the name, and then the first day and the zone.
	calendarPeriod = regexp.MustCompile(`(?i)^(?:1 ?)?(days?|weeks?|wk|months?|mo|years?|yr?)(:[^@]*)?(@.*)?$`)
	calendarNames  = map[byte]string{'d': "day", 'w': "week", 'm': "month", 'y': "year"}
)

// Parse reads a rule. An error says what is wrong, and quotes at most a short piece of the text.
func Parse(text string) (Rule, error) {
	text = strings.Join(Words(text), " ")
	if i := strings.IndexFunc(text, func(c rune) bool { return c < ' ' || c > '~' }); i >= 0 {
		return Rule{}, fmt.Errorf("a rule has only printable ASCII, not %+.1q", text[i:])
	}
	var r Rule
	if err := r.set(text); err != nil {
		return Rule{}, errors.New(cmp.Or(hint(text), err.Error()))
	}
	return r, nil
}

func (r *Rule) set(text string) (err error) {
	match := parts.FindStringSubmatch(text)
	if match == nil {
		return errors.New("a rule begins with a count and a period, such as 100/1m or 10000/month")
	}
	count, period, algorithm := match[1], match[2]+Lower(match[3]), match[4]
	if r.Unlimited = Lower(count) == "unlimited"; !r.Unlimited {
		if r.Count, err = parseTokens("count", count, 0); err != nil {
			return err
		}
	}
	r.Burst = r.Count
	if err = r.setPeriod(period); err != nil {
		return err
	}
	if err = r.setAlgorithm(algorithm); err != nil {
		return err
	}
	if r.Unlimited {
		*r = r.WithCount(r.MaxCount())
	}
	return r.check()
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

func (r *Rule) setPeriod(text string) (err error) {
	if match := calendarPeriod.FindStringSubmatch(text); match != nil {
		name, day, zone := calendarNames[Lower(match[1])[0]], match[2], match[3]
		if zone != "" {
			zone = "@" + zoneInItsCase(zone[1:])
		}
		r.Window, r.NamesDay = true, day != ""
		if r.Calendar, err = calendar.ParseInRule([]byte(name + day + zone)); err == calendar.ErrPeriod {
			return errors.New("only a month can have a first day, as in month:15")
		}
		return err
	}
	if strings.Contains(text, "@") {
		return errors.New("only day, week, month and year can have a time zone")
	}
	if r.Period, err = ParseDuration(text); err != nil {
		return fmt.Errorf("the period %w; or it is day, week, month or year", err)
	}
	return nil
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

func (r *Rule) setAlgorithm(text string) (err error) {
	if strings.HasPrefix(Lower(text), "burst=") { // as nginx has it
		text = strings.Replace(text, "=", " ", 1)
	}
	words := Words(text)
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
	case r.Count == 0:
		return errors.New("a rule of 0 or unlimited has no burst")
	case len(rest) == 0:
		return errors.New("burst needs a number")
	default:
		if r.Burst, err = parseTokens("burst", rest[0], 1); err != nil {
			return err
		}
		rest = rest[1:]
	}
	if len(rest) > 0 {
		return fmt.Errorf("unexpected %.40q: a rule ends with one of burst, window, sliding and log", rest[0])
	}
	return nil
}
