package keycmd

import "testing"

// TestExpire: a key expires at its TAT, so EXPIRE leaves it as it is, deletes it, or is refused.
func TestExpire(t *testing.T) {
	const tooEarly = "-" + errExpiresEarlier
	newFixture(t, "limits-only yes").run([]step{
		{"EXPIRE k 60", "0", ""},
		{"PERSIST k", "0", ""},
		{"SET k T60", "OK", "set k"},
		{"PERSIST k", "-" + errNotPersistent, ""},
		{"EXPIRE k 3600 XX", "1", "expire k"},
		{"EXPIRE k 3600 NX", "0", ""},
		{"PEXPIRE k 60000 GT", "0", ""},
		{"PEXPIRE k 60001 GT", "1", "expire k"},
		{"PEXPIRE k 60000 LT", "0", ""},
		{"PEXPIRE k 59999 LT", "1", "expire k"},

		// Less than a second too early is tolerated.
		{"PEXPIREAT k 1800000059001", "1", "expire k"},
		{"EXPIREAT k 1800000059", tooEarly, ""},
		{"EXPIRE k 59", "1", "expire k"}, // from now, which is later than the full second
		{"PEXPIRE k 1", tooEarly, ""},

		{"PEXPIREAT k 9223372036854775807", "1", "expire k"},
		{"PEXPIRE k 9223372036854775807", "-ERR invalid expire time in 'pexpire' command", ""},
		{"EXPIREAT k 9223372036854776", "-ERR invalid expire time in 'expireat' command", ""},
		{"EXPIRE k x", notInteger, ""},
		{"EXPIRE k x SOON", "-ERR Unsupported option SOON", ""},
		{"EXPIRE k 60 NX GT", "-ERR NX and XX, GT or LT options at the same time are not compatible", ""},
		{"EXPIRE k 60 GT LT", "-ERR GT and LT options at the same time are not compatible", ""},
		{"GET k", `"T60"`, ""},
		{"PEXPIRE k 0", "1", "del k"},
		{"GET k", "nil", ""},
	})
}
