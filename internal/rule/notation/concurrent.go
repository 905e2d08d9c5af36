package notation

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cellserver/cellserver/internal/rule/calendar"
)

// ParseInForce is ParseInPolicy for a rule that a server has written, as in CL.USAGE. A caller's
// billing day can have given that a time of day.
func ParseInForce(text string) (Rule, error) {
	count, period, _ := strings.Cut(text, "/")
	word, _, _ := strings.Cut(period, " ")
	c, err := calendar.Parse([]byte(word))
	if err != nil || c.FirstSecond == 0 {
		return ParseInPolicy(text)
	}
	r, err := Parse(count + "/" + calendar.At(c, 0).String() + period[len(word):])
	if err == nil {
		r.Calendar, r.NamesDay = c, true
	}
	return r, err
}

// ParseInPolicy is Parse for a policy's limit, which can also be one on requests in flight, such as
// 5 concurrent.
func ParseInPolicy(text string) (r Rule, err error) {
	words := Words(text)
	if len(words) < 2 || Lower(words[1]) != "concurrent" {
		return Parse(text)
	}
	r.Concurrent, r.Unlimited = true, Lower(words[0]) == "unlimited"
	count := r.MaxCount()
	if !r.Unlimited {
		count, err = parseTokens("count", words[0], 0)
	}
	switch {
	case err != nil || count > r.MaxCount():
		return Rule{}, fmt.Errorf("the count of concurrent is unlimited or a whole number from 0 to 1000, not %.40q", words[0])
	case len(words) > 2 && Lower(words[2]) == "lease":
		return Rule{}, errors.New("a lease is an option in the policy file, and no part of the rule")
	case len(words) > 2:
		return Rule{}, fmt.Errorf("unexpected %.40q: the rule ends with concurrent", words[2])
	}
	return r.WithCount(count), nil
}
