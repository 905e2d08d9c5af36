package keycmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/keyspace"
)

// TestTTL: the TAT is rounded up to milliseconds, and these to the nearest second.
func TestTTL(t *testing.T) {
	f := newFixture(t)
	f.run([]step{
		{"MSET a 1800000001499000000 b 1800000001499000001", "OK", "set a, set b"},
		{"PTTL a", "1499", ""},
		{"PTTL b", "1500", ""},
		{"TTL a", "1", ""},
		{"TTL b", "2", ""},
		{"PEXPIRETIME b", "1800000001500", ""},
		{"EXPIRETIME b", "1800000002", ""},
	})
	f.Shards.Advance(1800000001499000000)
	f.run([]step{{"PTTL a", "-2", ""}, {"TYPE a", "none", ""}, {"PTTL b", "1", ""}, {"TYPE b", "string", ""}})
}

func TestSeveralKeys(t *testing.T) {
	missing := strings.Repeat(" missing", keyspace.PreloadKeys) // so that b is in the second batch
	f := newFixture(t)
	f.db = 2
	f.run([]step{
		{"MSET a T60 b T60 c T60", "OK", "set a@2, set b@2, set c@2"},
		{"EXISTS a a" + missing + " b", "3", ""},
		{"DEL a a" + missing + " b", "2", "del a@2, del b@2"},
		{"UNLINK c", "1", "del c@2"},
		{"TOUCH a b c", "0", ""},
	})
}

func TestRename(t *testing.T) {
	newFixture(t).run([]step{
		{"RENAME a b", "-ERR no such key", ""},
		{"RENAMENX a b", "-ERR no such key", ""},
		{"MSET a T60 b T90", "OK", "set a, set b"},
		{"RENAME a a", "OK", ""},
		{"RENAMENX a b", "0", ""},
		{"RENAME a b", "OK", "rename_from a, rename_to b"},
		{"RENAMENX b c", "1", "rename_from b, rename_to c"},
		{"MGET a b c", `[nil nil "T60"]`, ""},
	})
}

func TestCopyAndMove(t *testing.T) {
	const outOfRange = "-ERR DB index is out of range"
	f := newFixture(t, "databases 4")
	f.run([]step{
		{"MSET a T60 b T90", "OK", "set a, set b"},
		{"COPY missing c", "0", ""},
		{"COPY a a", "-" + errSameObject, ""},
		{"COPY a b DB", syntax, ""},
		{"COPY a b DB 4", outOfRange, ""},
		{"COPY a b", "0", ""},
		{"COPY a a DB 3", "1", "copy_to a@3"},
		{"MOVE a 3", "0", ""},
		{"MOVE a 0", "-" + errSameObject, ""},
		{"MOVE a -1", outOfRange, ""},
		{"MOVE a x", notInteger, ""},
		{"MOVE a 2147483648", "-ERR value is out of range, value must between -2147483648 and 2147483647", ""},
		{"COPY b a REPLACE", "1", "copy_to a"},
		{"MOVE b 3", "1", "move_from b, move_to b@3"},
		{"MGET a b", `["T90" nil]`, ""},
	})
	f.db = 3
	f.run([]step{{"MGET a b", `["T60" "T90"]`, ""}})

	newFixture(t, "cluster-enabled yes").run([]step{
		{"MOVE a 1", "-ERR MOVE is not allowed in cluster mode", ""},
		{"COPY a b DB 1", "-ERR Copying to another database is not allowed in cluster mode", ""},
		{"COPY a b DB 0", "0", ""},
	})
}

func TestObjectAndMemory(t *testing.T) {
	newFixture(t).run([]step{
		{"OBJECT ENCODING k", "nil", ""},
		{"MEMORY USAGE k", "nil", ""},
		{"SET k T60", "OK", "set k"},
		{"OBJECT ENCODING k", `"embstr"`, ""},
		{"OBJECT REFCOUNT k", "1", ""},
		{"MEMORY USAGE k SAMPLES 0", fmt.Sprint(keyspace.EntryBytes(1)), ""},
		{"MEMORY USAGE k SAMPLES -1", syntax, ""},
	})
}
