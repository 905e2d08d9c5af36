package web

import (
	"errors"
	"os"
	"testing"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

// TestFindKindOfAChangingKey: a key that comes or goes between two tries is not taken for another
// kind, and a server that stops answering is an error.
func TestFindKindOfAChangingKey(t *testing.T) {
	used, free := result{reply: []any{"full_in", "2s"}}, result{reply: []any{"full_in", nil}}
	other, hung := result{err: errorReply("WRONGTYPE")}, result{err: os.ErrDeadlineExceeded}
	for name, row := range map[string]struct {
		results []result
		want    describe.Kind
		err     error
	}{
		"a bucket appears": {[]result{free, other, used}, describe.KindTimestamp, nil},
		"a string expires": {[]result{other, other, free, free}, describe.KindNone, nil},
		"the server hangs": {[]result{other, hung}, describe.KindNone, hung.err},
	} {
		kind, _, err := describe.FindKind(func(...string) (object, error) {
			next := row.results[0]
			row.results = row.results[1:]
			return toObject(next.reply), next.err
		})
		if kind != row.want || !errors.Is(err, row.err) {
			t.Errorf("%s: %s, %v", name, kind, err)
		}
	}
}
