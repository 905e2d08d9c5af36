package info

import (
	"fmt"
	"io"
	"testing"

	"github.com/cellserver/cellserver/internal/replication"
	"github.com/cellserver/cellserver/internal/server/problem"
)

func TestLinkCause(t *testing.T) {
	for err, want := range map[error]string{
		fmt.Errorf("%w: ERR AUTH", replication.ErrPassword): problem.LinkPassword,
		fmt.Errorf("%w PING", replication.ErrAnswer):        problem.LinkAnswer,
		io.EOF: problem.LinkOther,
	} {
		if got := linkCause(err); got != want {
			t.Errorf("%q has the cause %q, want %q", err, got, want)
		}
	}
}
