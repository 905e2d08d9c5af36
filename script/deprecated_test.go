package script

import (
	"slices"
	"testing"

	"github.com/cellserver/cellserver/resp"
)

type replicationHost struct {
	Host
	flags []int
}

func (h *replicationHost) Yield()                   {}
func (h *replicationHost) SetReplication(flags int) { h.flags = append(h.flags, flags) }

func TestDeprecatedNames(t *testing.T) {
	r := New(Options{})
	p, err := r.Load([]byte("redis.set_repl(redis.REPL_AOF) redis.set_repl(redis.REPL_REPLICA)"))
	if err != nil {
		t.Fatal(err)
	}
	var host replicationHost
	r.Run(p, nil, nil, &host, &resp.Writer{})
	if want := []int{ReplAOF, ReplReplica}; !slices.Equal(host.flags, want) {
		t.Errorf("the host got %v, want %v", host.flags, want)
	}
	if !r.Exists(p.SHA()) {
		t.Error("a loaded script does not exist")
	}
	if r.Flush(); r.Exists(p.SHA()) {
		t.Error("a flushed script exists")
	}
}
