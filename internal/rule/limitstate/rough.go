package limitstate

// RoughCount returns how many tokens a sliding counter or a log has stored, whether they still count or
// not, or the number in a plain counter. It is for ordering keys, and checks no more than it reads.
func RoughCount(value []byte) (count int64, ok bool) {
	if body, isLog := bodyOf(value, Log); isLog {
		return int64(len(body) / timeBytes), true
	}
	if s, err := decodeSliding(value); err == nil {
		return add(s.previous, s.current), true
	}
	const mostDigits = 9 // a longer number is more likely a time
	for i, digit := range value {
		if digit < '0' || digit > '9' || i == mostDigits {
			return 0, false
		}
		count = count*10 + int64(digit-'0')
	}
	return count, len(value) > 0
}
