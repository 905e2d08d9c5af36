package limitstate

// RoughCount returns how many tokens a sliding counter or a log has stored, whether they still count or
// not. It is for ordering keys, and checks no more than it reads.
func RoughCount(value []byte) (count int64, ok bool) {
	if body, isLog := bodyOf(value, Log); isLog {
		return int64(len(body) / timeBytes), true
	}
	if s, err := decodeSliding(value); err == nil {
		return add(s.previous, s.current), true
	}
	return 0, false
}
