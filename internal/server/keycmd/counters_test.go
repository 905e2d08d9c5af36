package keycmd

import (
	"testing"

	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/resp"
)

func TestCounters(t *testing.T) {
	const overflow = "-ERR increment or decrement would overflow"
	newFixture(t).run([]step{
		{"DECR k", "-1", "incrby k"},
		{"EXPIRE k 60 NX", "1", "expire k"},
		{"DECRBY k 9223372036854775807", "-9223372036854775808", "incrby k"},
		{"DECR k", overflow, ""},
		{"DECRBY k -9223372036854775808", "-ERR decrement would overflow", ""},
		{"TTL k", "60", ""},
		{"INCRBY j 9223372036854775807", "9223372036854775807", "incrby j"},
		{"INCR j", overflow, ""},
		{"INCRBYFLOAT f 1.5", `"1.5"`, "incrbyfloat f"},
		{"INCR f", notInteger, ""},
		{"INCRBYFLOAT f inf", "-ERR increment would produce NaN or Infinity", ""},
		{"APPEND f x", "4", "append f"},
		{"INCRBYFLOAT f 1", "-ERR value is not a valid float", ""},
		{"SETRANGE f 1 ,", "4", "setrange f"},
		{"SET f a IFEQ 1.5x", "nil", ""},
		{"SET f a IFEQ 1,5x GET EX 5", `"1,5x"`, "set f, expire f"},
		{"SET f b IFNE a", "nil", ""},
		{"SET f b IFEQ a XX", syntax, ""},
		{"PERSIST f", "1", "persist f"},
		{"SET f b PXAT 1", "OK", "del f"},
	})
}

// TestIncrEX has the replies and events of Redis 8.8.
func TestIncrEX(t *testing.T) {
	newFixture(t).run([]step{
		{"INCREX k UBOUND 0 EX 10", "[0 0]", ""},
		{"INCREX k EXAT 1", "[1 1]", ""},
		{"INCREX k EX 10 ENX", "[1 1]", "incrby k, expire k"},
		{"INCREX k EXAT 1 ENX", "[2 1]", "incrby k"},
		{"INCREX k BYINT 9 UBOUND 5 SATURATE PERSIST", "[5 3]", "incrby k, persist k"},
		{"INCREX k BYINT 9223372036854775807", "[5 0]", ""},
		{"INCREX k BYINT 9223372036854775807 SATURATE", "[9223372036854775807 9223372036854775802]", "incrby k"},
		{"INCREX k UBOUND -9223372036854775807 SATURATE", "-ERR applied increment would overflow", ""},
		{"INCREX k BYINT -1 EXAT 1", "[9223372036854775806 -1]", "del k"},
		{"INCREX k BYFLOAT 0.3", `["0.3" "0.3"]`, "incrbyfloat k"},
		{"INCREX k BYFLOAT 0.2 UBOUND 0.4", `["0.3" "0"]`, ""},
		{"INCREX k BYFLOAT 0.2 UBOUND 0.4 SATURATE", `["0.4" "0.1"]`, "incrbyfloat k"},
		{"INCREX k", notInteger, ""},
		{"INCREX k LBOUND 2 UBOUND 1 ENX", "-ERR LBOUND can't be greater than UBOUND", ""},
		{"INCREX k ENX", "-ERR ENX flag requires an expiration", ""},
		{"INCREX k EX 1 EX 1", syntax, ""},
		{"INCREX k PERSIST ENX", syntax, ""},
	})
}

// TestIncrEXConditions has the replies and events of Valkey 9.2.
func TestIncrEXConditions(t *testing.T) {
	newFixture(t).run([]step{
		{"INCREX k XX EX 60", "[0 0]", ""},
		{"INCREX k XX BYFLOAT 1.5", `["0" "0"]`, ""},
		{"INCREX k XX LBOUND 5 SATURATE", "[0 0]", ""},
		{"EXISTS k", "0", ""},
		{"INCREX k nx BYINT 5", "[5 5]", "incrby k"},
		{"INCREX k NX EX 60", "[5 0]", ""},
		{"INCREX k NX PXAT 1", "[5 0]", ""},
		{"INCREX k BYFLOAT 1.5 UBOUND 2 SATURATE NX", `["5" "0"]`, ""},
		{"TTL k", "-1", ""},
		{"INCREX k XX", "[6 1]", "incrby k"},
		{"INCREX k XX BYFLOAT 0.5", `["6.5" "0.5"]`, "incrbyfloat k"},
		{"INCREX k NX", notInteger, ""},
		{"INCREX k NX XX", syntax, ""},
		{"INCREX k XX XX", syntax, ""},
	})
}

func TestCountersAllocateNothing(t *testing.T) {
	f := newFixture(t)
	f.Config().NotifyKeyspaceEvents = ""
	f.run([]step{{"SET k 1000 EX 60", "OK", ""}})
	for _, line := range []string{"INCR k", "INCRBY k 2", "INCREX k UBOUND 9999 EX 60 ENX", "GET k", "PTTL k", "EXPIRE k 60", "SET k 1000 PX 60000"} {
		handler, c := f.call(unittest.Words(line))
		w := resp.Writer{Version: 2}
		allocations := testing.AllocsPerRun(100, func() {
			w.Buf = w.Buf[:0]
			handler(&f.Env, c, &w)
		})
		if allocations != 0 || w.Buf[0] == '-' {
			t.Errorf("%s: %v allocations for %q", line, allocations, w.Buf)
		}
	}
}
