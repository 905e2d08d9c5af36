package limitstate

import "errors"

const (
	// MaxLogCount is the largest count of a log. Each call copies the whole state, 8 bytes a token.
	MaxLogCount = 1000
	// maxLogTokens is how many tokens an overdrawn log remembers: the latest ones, which alone
	// decide when it lets a call pass again.
	maxLogTokens = 2 * MaxLogCount
)

// ErrLogCount is for a count above MaxLogCount.
var ErrLogCount = errors.New("ERR count is out of range, LOG takes at most 1000: use SLIDING for more")

func decodeLog(value []byte) (times []byte, err error) {
	return decodeList(value, Log, timeBytes, maxLogTokens)
}

// logAt is the part of a log that counts at now.
type logAt struct {
	times       []byte
	now, period int64
}

func (l *logAt) open(value []byte, now, period int64) error {
	times, err := decodeLog(value)
	_, l.times = split(times, timeBytes, now-period)
	l.now, l.period = now, period
	return err
}

func (l *logAt) used() int64 { return int64(len(l.times) / timeBytes) }

func (l *logAt) until(tokens int64) int64 {
	lastToGo := timeAt(l.times[(l.used()-tokens-1)*timeBytes:])
	return add(lastToGo, l.period) - l.now
}

// charge gives back the latest tokens.
func (l *logAt) charge(quantity int64, change *Change) {
	if quantity > 0 {
		l.take(l.now, quantity, change)
		return
	}
	change.begin(Log)
	change.Value = append(change.Value, l.times[:max(0, l.used()+quantity)*timeBytes]...)
	l.times = change.Value[headerBytes:]
}

// take adds tokens with the time at. They go before any later ones, which a node with a faster clock
// can have left even if at is now.
func (l *logAt) take(at, quantity int64, change *Change) {
	change.begin(Log)
	quantity = min(quantity, maxLogTokens)
	forgotten := max(0, l.used()+quantity-maxLogTokens)
	past, ahead := split(l.times[forgotten*timeBytes:], timeBytes, at)
	change.Value = append(change.Value, past...)
	for range quantity {
		change.Value = appendTime(change.Value, at)
	}
	change.Value = append(change.Value, ahead...)
	l.times = change.Value[headerBytes:]
}
