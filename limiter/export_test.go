package limiter

import "testing"

// WithReplies returns a Limiter, and a function that sets the store's reply to all further commands.
// Without a reply, the store fails.
func WithReplies(t *testing.T) (l *Limiter, answer func(reply []any)) {
	f := newFakeStore()
	l, _ = f.limiter(t, Config{})
	return l, func(reply []any) {
		if f.answerAll(storeFails); reply != nil {
			f.answerAll(respOf(reply...))
		}
	}
}
