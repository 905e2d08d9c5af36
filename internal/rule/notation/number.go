package notation

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	decimal = regexp.MustCompile(`^(\d+(?:_\d+)*|[1-9]\d{0,2}(?:,\d{3})+)(?:\.(\d{1,9}))?$`)
	// Half of the world reads 1.000 as a thousand.
	dottedThousands = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)
	separators      = strings.NewReplacer(",", "", "_", "")
)

// scale returns a number such as 1,000 or 1.5 times a factor of at most 10^9. The product must be
// whole and at most 10^15.
func scale(number string, factor int64) (product int64, ok bool) {
	match := decimal.FindStringSubmatch(number)
	if match == nil || dottedThousands.MatchString(number) {
		return 0, false
	}
	whole, err := strconv.ParseInt(separators.Replace(match[1]), 10, 64)
	billionths, _ := strconv.ParseInt((match[2] + "000000000")[:9], 10, 64)
	if err != nil || whole > maxTokens/factor || billionths*factor%1e9 != 0 {
		return 0, false
	}
	product = whole*factor + billionths*factor/1e9
	return product, product <= maxTokens
}

// parseTokens reads a count or a burst. A small m is no million, since it may be taken for milli.
func parseTokens(what, word string, least int64) (int64, error) {
	number, factor := word, int64(1)
	switch last := len(word) - 1; word[last] {
	case 'k', 'K':
		number, factor = word[:last], 1e3
	case 'M':
		number, factor = word[:last], 1e6
	}
	n, ok := scale(number, factor)
	if !ok || n < least {
		return 0, fmt.Errorf("the %s must be a whole number from %d to 10^15, such as 1500, 1.5k or 2M, not %.40q", what, least, word)
	}
	return n, nil
}
