package web

import (
	"errors"
	"os"
	"testing"
)

// TestFindKindOfAChangingKey: a key that comes or goes between two tries is not taken for another
// kind, and a server that stops answering is an error.
func TestFindKindOfAChangingKey(t *testing.T) {
	used, free := result{reply: []any{"full_in", "2s"}}, result{reply: []any{"full_in", nil}}
	other, hung := result{err: errorReply("WRONGTYPE")}, result{err: os.ErrDeadlineExceeded}
	for name, row := range map[string]struct {
		results []result
		want    keyKind
		err     error
	}{
		"a bucket appears": {[]result{free, other, used}, kindTimestamp, nil},
		"a string expires": {[]result{other, other, free, free}, kindNone, nil},
		"the server hangs": {[]result{other, hung}, kindNone, hung.err},
	} {
		kind, _, err := findKind(func(...string) (any, error) {
			next := row.results[0]
			row.results = row.results[1:]
			return next.reply, next.err
		})
		if kind != row.want || !errors.Is(err, row.err) {
			t.Errorf("%s: %s, %v", name, kind, err)
		}
	}
}
