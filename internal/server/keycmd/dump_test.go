package keycmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/server/unittest"
	"github.com/cellserver/cellserver/persistence"
)

func TestDumpAndRestore(t *testing.T) {
	f := newFixture(t, "limits-only yes")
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

// restoreValue runs a command with the payload of a value in place of PAYLOAD. It returns the reply
// and what k is afterwards.
func (f *fixture) restoreValue(command string, value []byte) (reply string, v engine.Value, live bool) {
	args := unittest.Words(command)
	args[3] = persistence.AppendStringPayload(nil, value)
	reply = f.reply(args)
	key := f.Shards.Key(0, []byte("k"))
	v, live = f.Shards.EngineOf(key).PeekValue(key)
	return reply, v, live
}

// TestRestoreStrings: the rows follow each other on one key.
func TestRestoreStrings(t *testing.T) {
	f, longest := newFixture(t), strings.Repeat("x", engine.MaxStringBytes)
	for _, row := range []struct{ command, value, reply, want string }{
		{"RESTORE k 0 PAYLOAD", "", "", " forever"},
		{"RESTORE k 0 PAYLOAD", "7", "-" + errBusyKey, " forever"},
		{"RESTORE k 500 PAYLOAD REPLACE", "7", "", "7 for 500"},
		{"RESTORE k 0 PAYLOAD REPLACE ABSTTL", longest, "", longest + " forever"},
		{"RESTORE k 0 PAYLOAD REPLACE", longest + "x", "-" + string(errTooLong), longest + " forever"},
		{"RESTORE k 1800000000000 PAYLOAD REPLACE ABSTTL", "a", "", "a for 0"},
		{"RESTORE k 1799999999999 PAYLOAD REPLACE ABSTTL", "a", "", "missing"},
		{"RESTORE k 0 PAYLOAD", "T60", "", "T60 forever"},
		{"RESTORE k 5000 PAYLOAD REPLACE", "T60", "", "T60 for 5000"},
		{"RESTORE k 59500 PAYLOAD REPLACE", "T60", "", "T60 for 60000"},
		{"RESTORE k 500 PAYLOAD REPLACE", "NOW", "", "missing"}, // a TAT that has been reached

		// Only between two TATs is it known which is the later state.
		{"RESTORE-ASKING k 90000 PAYLOAD REPLACE", "T90", "", "T90 for 90000"},
		{"RESTORE-ASKING k 60000 PAYLOAD REPLACE", "T60", "", "T90 for 90000"},
		{"RESTORE-ASKING k 1 PAYLOAD REPLACE ABSTTL", "T60", "", "T90 for 90000"},
		{"RESTORE-ASKING k 0 PAYLOAD REPLACE", "", "", " forever"},
		{"RESTORE-ASKING k 0 PAYLOAD REPLACE", "9", "", "9 forever"},
		{"RESTORE-ASKING k 70000 PAYLOAD REPLACE", "8", "", "8 for 70000"},
		{"RESTORE-ASKING k 60000 PAYLOAD REPLACE", "T60", "", "T60 for 60000"},
	} {
		reply, v, live := f.restoreValue(row.command, []byte(tats.Replace(row.value)))
		got := fmt.Sprintf("%s for %d", v.AppendText(nil), v.ExpiryMillis-now/1e6)
		if !live {
			got = "missing"
		} else if v.ExpiryMillis == engine.NoExpiry {
			got = string(v.Bytes) + " forever"
		}
		if reply != cmp.Or(row.reply, "OK") || got != tats.Replace(row.want) {
			t.Errorf("%s with %.20q: got %s and %.40q, want %.40q", row.command, row.value, reply, got, row.want)
		}
	}
}

// TestRestoredLimitOutlivesItsState: a TTL that was measured by a faster clock, or rounded down, gives
// no token back. limits-only accepts these strings.
func TestRestoredLimitOutlivesItsState(t *testing.T) {
	const minute, ahead = int64(60e9), int64(5e9)
	for _, kind := range []gcra.WindowKind{gcra.Sliding, gcra.Log, gcra.Fixed} { // Fixed stands for a permit
		var change limitstate.Change
		var err error
		if kind == gcra.Fixed {
			_, err = limitstate.Acquire(nil, now+ahead, 1, minute/1e6, []byte("id"), &change)
		} else {
			limit := gcra.Limit{Window: true, Kind: kind, Count: 1, Period: 60}
			err = limitstate.Decide(limitstate.Throttle, nil, now+ahead, &limit, 1, new(gcra.Decision), &change)
		}
		if err != nil {
			t.Fatal(err)
		}
		end := engine.TATValue(change.EndNanos).ExpiryMillis
		ttl := end - (now+ahead)/1e6
		for _, setting := range []string{"limits-only no", "limits-only yes"} {
			f := newFixture(t, setting)
			for words, slack := range map[string]int64{
				fmt.Sprint(ttl, " PAYLOAD"): 1001, fmt.Sprint(ttl-999, " PAYLOAD"): 1001, fmt.Sprint(end, " PAYLOAD ABSTTL"): 0,
			} {
				reply, v, _ := f.restoreValue("RESTORE k "+words+" REPLACE", change.Value)
				if reply != "OK" || !slices.Equal(v.Bytes, change.Value) || v.ExpiryMillis < end || v.ExpiryMillis > end+slack {
					t.Errorf("kind %v, %s, %s: %s, and it expires %d ms after its end", kind, setting, words, reply, v.ExpiryMillis-end)
				}
			}
			if _, v, _ := f.restoreValue("RESTORE k 9223372036854775807 PAYLOAD REPLACE", change.Value); v.ExpiryMillis != engine.NoExpiry-1 {
				t.Errorf("kind %v with the longest TTL expires at %d", kind, v.ExpiryMillis)
			}
		}
	}
}
