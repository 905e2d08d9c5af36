package server

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

const replayedPolicies = `api burst 20/1m burst 6
api hour 40/1h sliding
api month 150/month
api trial 5/1m window shadow
api:pro burst 9/1m log ban 5m
api:max month unlimited/month
`

// Each caller's refusals, and the time of the first, must be the same as on a server.
func TestReplayRefusesAsTheServerDoes(t *testing.T) {
	parallel(t)
	program := testenv.Program(t, "cellserver")
	type refused struct {
		Caller string
		Calls  int    `json:"refused_calls"`
		First  string `json:"first_refusal"`
	}
	trials := [][2]string{
		{"--rule=7/1m burst 4", "CL.THROTTLE b%s 3 7 60 %d"},
		{"--rule=9/1m window", "CL.THROTTLE w%s WINDOW 9 60 %d"},
		{"--rule=9/1m sliding", "CL.THROTTLE s%s SLIDING 9 60 %d"},
		{"--rule=9/1m log", "CL.THROTTLE l%s LOG 9 60 %d"},
		{"--rule=30/day@Europe/Berlin", "CL.THROTTLE d%s WINDOW 30 DAY@Europe/Berlin %d"},
		{"--policy=api", "CL.CHECK %s api %d"},
	}
	for seed := range uint64(testenv.Sizes(1, 2, 30)) {
		random, now := rand.New(rand.NewPCG(94, seed)), manualTime.UTC()
		s := startFrozenServer(t, now, policyFileWith(t, replayedPolicies))
		c := dial(t, s)
		for _, assignment := range []string{"u0 PLAN pro", "u1 PLAN max", "u2 CYCLE 15"} {
			c.do(strings.Fields("CL.ASSIGN " + assignment)...)
		}
		var rows []string
		want, got := map[string]refused{}, map[string]refused{}
		for range testenv.Sizes(400, 1200, 1200) {
			longest := 3 * time.Second
			if random.IntN(80) == 0 {
				longest = 120 * time.Hour
			}
			now = now.Add(time.Duration(1 + random.Int64N(int64(longest))))
			setTime(s, now)
			id, cost, stamp := fmt.Sprint("u", random.IntN(4)), random.IntN(4), now.Format(time.RFC3339Nano)
			rows = append(rows, fmt.Sprintf("%s,%s,%d\n", stamp, id, cost))
			for _, trial := range trials {
				if reply := c.do(strings.Fields(fmt.Sprintf(trial[1], id, cost))...); !strings.HasPrefix(reply, "[0 ") {
					before := want[trial[0]+id]
					want[trial[0]+id] = refused{id, before.Calls + 1, cmp.Or(before.First, stamp)}
				}
			}
		}
		random.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })

		command := testenv.Command(program, "replay", "--json", "--cost=n", "--policy-file=policies", "--plans=plans")
		command.Dir, command.Stdin = t.TempDir(), strings.NewReader("time,caller,n\n"+strings.Join(rows, ""))
		for name, content := range map[string]string{"policies": replayedPolicies, "plans": "id,plan,cycle\nu0,pro,\nu1,max,\nu2,,15\n"} {
			if err := os.WriteFile(filepath.Join(command.Dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for _, trial := range trials {
			command.Args = append(command.Args, trial[0])
		}
		var report struct {
			Rules []struct {
				Callers []refused `json:"hardest_hit"`
			}
		}
		if out, err := command.CombinedOutput(); err != nil || json.Unmarshal(out, &report) != nil {
			t.Fatalf("%v: %s", err, out)
		}
		for i, rule := range report.Rules {
			for _, r := range rule.Callers {
				got[trials[i][0]+r.Caller] = r
			}
		}
		if !maps.Equal(got, want) || len(want) != 4*len(trials) {
			t.Errorf("seed %d:\nreplay %v\nserver %v", seed, got, want)
		}
	}
}
