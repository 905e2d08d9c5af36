package keycmd

import (
	"slices"
	"strconv"
	"testing"

	"github.com/cellserver/cellserver/persistence"
	"github.com/cellserver/cellserver/server/internal/unittest"
)

func TestDumpAndRestore(t *testing.T) {
	f := newFixture(t)
	f.run([]step{{"DUMP k", "nil", ""}, {"MSET k T60 later T90", "OK", "set k, set later"}})
	payload, err := strconv.Unquote(f.reply(unittest.Words("DUMP k")))
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []step{
		{"RESTORE k x PAYLOAD", "-" + errBusyKey, ""},
		{"RESTORE k 0 PAYLOAD IDLETIME -1", "-" + errInvalidIdleTime, ""},
		{"RESTORE k 0 PAYLOAD FREQ 256", "-" + errInvalidFreq, ""},
		{"RESTORE k 0 PAYLOAD FREQ", syntax, ""},
		{"RESTORE a x PAYLOAD", notInteger, ""},
		{"RESTORE a -1 PAYLOAD", "-" + errInvalidTTL, ""},
		{"RESTORE a 60000 damaged", "-" + persistence.ErrPayload.Error(), ""},
		{"RESTORE a 0 PAYLOAD", "-" + persistence.ErrNoExpiry.Error(), ""},
		{"RESTORE a 9223372036854775807 PAYLOAD", "-" + persistence.ErrOtherExpiry.Error(), ""},
		{"RESTORE a 60000 PAYLOAD IDLETIME 0 FREQ 255", "OK", "restore a"},
		{"RESTORE b 1800000060000 PAYLOAD ABSTTL", "OK", "restore b"},
		{"MGET a b", `["T60" "T60"]`, ""},

		// A late copy from another node of the cluster gives no tokens back; a client's RESTORE does.
		{"RESTORE-ASKING later 60000 PAYLOAD REPLACE", "OK", "restore later"},
		{"GET later", `"T90"`, ""},
		{"RESTORE later 60000 PAYLOAD REPLACE", "OK", "restore later"},
		{"GET later", `"T60"`, ""},
	} {
		args := unittest.Words(s.command)
		if i := slices.IndexFunc(args, func(word []byte) bool { return string(word) == "PAYLOAD" }); i >= 0 {
			args[i] = []byte(payload)
		}
		f.expect(args, s)
	}
}
