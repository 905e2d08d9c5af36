package keycmd

import "testing"

func TestSet(t *testing.T) {
	newFixture(t, "limits-only yes").run([]step{
		{"SET k T60 XX", "nil", ""},
		{"SET k T60 NX", "OK", "set k"},
		{"SET k T90 NX GET", `"T60"`, ""},
		{"SET k T90 NX KEEPTTL", "nil", ""},
		{"SET k 1800000061000000001 KEEPTTL", otherExpiry, ""},
		{"SET k T61 KEEPTTL GET", `"T60"`, "set k"},
		{"SET k T60 EX 60", "OK", "set k, expire k"},
		{"SET k T60 PXAT 1800000061000", "OK", "set k, expire k"},
		{"SET k T60 PXAT 1800000061001", otherExpiry, ""},
		{"SET k T60 EX 0", "-ERR invalid expire time in 'set' command", ""},
		{"SET k T60 EX x", notInteger, ""},
		{"SET k T60 EX x PX 1", syntax, ""},
		{"SET k T60 NX XX", syntax, ""},
		{"SET k T60 EX", syntax, ""},
		{"SET k 999999999999999999", notTAT, ""},
		{"GET k", `"T60"`, ""},
		{"SET k NOW", "OK", "del k"},
		{"GET k", "nil", ""},
	})
}

func TestRelativesOfSet(t *testing.T) {
	newFixture(t, "limits-only yes").run([]step{
		{"SETNX a T60", "1", "set a"},
		{"SETNX a T90", "0", ""},
		{"GETSET a x", notTAT, ""},
		{"GETSET a T61", `"T60"`, "set a"},
		{"GETDEL a", `"T61"`, "del a"},
		{"GETDEL a", "nil", ""},
		{"SETEX a 60 T60", "OK", "set a, expire a"},
		{"PSETEX a 60 T60", otherExpiry, ""},
		{"PSETEX a 90000 T90", "OK", "set a, expire a"},
		{"MSET b T60 c x", notTAT, ""},
		{"MSET b T60 c", "-ERR wrong number of arguments for 'mset' command", ""},
		{"MSETNX b T60 a T60", "0", ""},
		{"MGET a b c", `["T90" nil nil]`, ""},
		{"MSETNX b T60 c T61", "1", "set b, set c"},
		{"MSET a NOW b T90", "OK", "del a, set b"},
		{"MGET a b c", `[nil "T90" "T61"]`, ""},
	})
}

func TestPartsOfValues(t *testing.T) {
	newFixture(t, "limits-only yes").run([]step{
		{"SET k 1812345678901234567", "OK", "set k"},
		{"STRLEN k", "19", ""},
		{"STRLEN missing", "0", ""},
		{"GETRANGE k 1 3", `"812"`, ""},
		{"SUBSTR k -2 99", `"67"`, ""},
		{"GETRANGE k -99 0", `"1"`, ""},
		{"GETRANGE k -98 -99", `""`, ""},
		{"GETRANGE missing 0 -1", `""`, ""},
		{"GETRANGE k 0 x", notInteger, ""},
	})
}

func TestGetEX(t *testing.T) {
	newFixture(t, "limits-only yes").run([]step{
		{"GETEX k EX x", "nil", ""},
		{"SET k T60", "OK", "set k"},
		{"GETEX k", `"T60"`, ""},
		{"GETEX k EX x", notInteger, ""},
		{"GETEX k KEEPTTL", syntax, ""},
		{"GETEX k PERSIST", "-" + errNotPersistent, ""},
		{"GETEX k EX 58", "-" + errExpiresEarlier, ""},
		{"GETEX k EX 90", `"T60"`, "expire k"},
		{"GETEX k EXAT 1800000000", `"T60"`, "del k"},
	})
}
