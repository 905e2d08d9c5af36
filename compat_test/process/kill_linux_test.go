package process_test

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/respclient"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A killedSite is a directory in which servers with the default persistence run one after the other.
type killedSite struct {
	*harness.Process // the latest server

	t        *testing.T
	random   *rand.Rand
	dir      string
	policies string
	ledger   *killLedger
	resting  []string // keys that no client touches, and that make a rewrite, a stop and a start take some time

	startTook, stopTook time.Duration
}

// newKilledSite leaves this build running.
func newKilledSite(t *testing.T, restingKeys int) *killedSite {
	seed := testenv.Seed()
	t.Log("seed", seed)
	s := &killedSite{t: t, random: rand.New(rand.NewPCG(seed, 0)), dir: t.TempDir(), ledger: newKillLedger(t, seed)}
	s.policies = filepath.Join(t.TempDir(), "policies.conf")
	harness.WriteText(t, s.policies, ledgerPolicies)
	s.start(harness.Binary(t, false))
	var calls []string
	for i := range restingKeys {
		s.resting = append(s.resting, fmt.Sprint("resting:", i))
		calls = append(calls, "CL.THROTTLE "+s.resting[i]+" 5 1 86400")
	}
	doAll(t, s.Conn(), calls)
	return s
}

// arguments have another number of shards for each start.
func (s *killedSite) arguments(port int) []string {
	return []string{"--bind", "127.0.0.1", "--port", fmt.Sprint(port), "--dir", s.dir, "--policy-file", s.policies,
		"--shards", fmt.Sprint(2 + s.random.IntN(3))}
}

// start starts a server, and requires that it has all that the earlier ones have answered.
func (s *killedSite) start(binary string) {
	s.t.Helper()
	port, began := testenv.FreePort(s.t), time.Now()
	p := harness.LaunchCommand(s.t, testenv.Command(binary, s.arguments(port)...), port)
	isChecked := false
	defer func() {
		if !isChecked {
			p.Kill()
			s.t.Logf("the server's log:\n%s%s", p.Stdout, p.Stderr)
			if s.Process != nil {
				s.t.Logf("that of the server before it:\n%s%s", s.Stdout, s.Stderr)
			}
		}
	}()
	conn := p.Conn()
	s.startTook = time.Since(began)
	s.ledger.check(conn)
	if len(s.resting) > 0 {
		reply := doAll(s.t, conn, []string{"EXISTS " + strings.Join(s.resting, " ")})[0]
		if n, _ := reply.Integer(); int(n) != len(s.resting) {
			s.t.Fatalf("%d of %d resting keys are left", n, len(s.resting))
		}
	}
	s.Process, isChecked = p, true
}

func (s *killedSite) stop() {
	s.t.Helper()
	began := time.Now()
	s.Stop(syscall.SIGTERM)
	s.stopTook = time.Since(began)
}

// sleepUpTo waits for the moment of a kill.
func (s *killedSite) sleepUpTo(most time.Duration) {
	time.Sleep(time.Duration(s.random.Float64() * float64(most)))
}

// keepRewriting asks for one rewrite after the other until the server ends.
func (s *killedSite) keepRewriting() {
	conn := s.Conn()
	go func() {
		for err := error(nil); err == nil; time.Sleep(time.Millisecond) {
			_, err = conn.Do("BGREWRITEAOF") // the reply is an error while one is under way
		}
	}()
	s.Logs("append only file rewriting started")
}

// killStart starts a server, and kills it before it would be ready.
func (s *killedSite) killStart() {
	s.t.Helper()
	command := testenv.Command(harness.Binary(s.t, false), s.arguments(testenv.FreePort(s.t))...)
	if err := command.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.sleepUpTo(s.startTook)
	_ = command.Process.Kill() // if it has ended by itself, the next start fails too
	_ = command.Wait()
}

// TestLedgerThroughKills kills servers under load, in rewrites, in clean stops and in starts. Each next server has every
// answered step, and at most the steps that were in flight besides. CELLSERVER_HEAVY=1 makes over 100 kills.
func TestLedgerThroughKills(t *testing.T) {
	t.Parallel()
	binary := harness.Binary(t, false)
	s := newKilledSite(t, testenv.Size(10_000, 50_000))
	s.ledger.callOn(s.Process)
	s.stop() // shows how long a stop takes
	s.start(binary)
	moments := []string{"load", "rewrite", "stop", "rewrite and stop", "start", "rewrite and start"}
	kills := map[string]int{}
	for range testenv.Sizes(1, 3, 17) {
		s.random.Shuffle(len(moments), func(i, j int) { moments[i], moments[j] = moments[j], moments[i] })
		for _, moment := range moments {
			s.ledger.callOn(s.Process)
			if strings.Contains(moment, "rewrite") {
				s.keepRewriting()
			}
			s.sleepUpTo(200 * time.Millisecond)
			if strings.Contains(moment, "stop") {
				if err := s.Command.Process.Signal(syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
				s.sleepUpTo(s.stopTook)
			}
			if s.Kill(); s.Command.ProcessState.Success() {
				kills["too late for the stop"]++
			} else if s.Command.ProcessState.Exited() {
				t.Fatalf("%s: the server has failed by itself: %v\n%s%s", moment, s.Err, s.Stdout, s.Stderr)
			} else {
				kills[moment]++
			}
			if strings.Contains(moment, "start") {
				s.killStart()
				kills["in the start itself"]++
			}
			s.start(binary)
		}
	}
	t.Logf("%d steps were answered; kills: %v", s.ledger.answered.Load(), kills)
}

// files returns the content of each file in the directory.
func (s *killedSite) files() map[string]string {
	files := map[string]string{}
	err := filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path] = harness.ReadText(s.t, path)
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return files
}

// expectRefusal requires that a program does not start from the directory, and leaves every file as it is.
func (s *killedSite) expectRefusal(program string, arguments ...string) {
	s.t.Helper()
	before := s.files()
	ctx, cancel := context.WithTimeout(s.t.Context(), harness.Patience)
	defer cancel()
	command := testenv.CommandContext(ctx, program, arguments...)
	out, err := command.CombinedOutput()
	if command.ProcessState == nil || command.ProcessState.ExitCode() <= 0 || !strings.Contains(string(out), "manifest") {
		s.t.Fatalf("%s does not refuse the AOF's manifest: %v\n%s", program, err, out)
	}
	if !maps.Equal(s.files(), before) {
		s.t.Fatalf("%s has changed the files:\n%s", program, out)
	}
}

// TestGoingBackAfterAKill: the last release must not take this build's increments for a torn tail, and cut them off. A start
// and a clean stop of this build give it everything.
func TestGoingBackAfterAKill(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	old, current := oldrelease.Server(t, oldrelease.Last), harness.Binary(t, false)
	s := newKilledSite(t, 1000)
	for range 2 { // the second time, this build has continued an AOF of the last release
		s.ledger.callOn(s.Process)
		s.Kill()
		s.expectRefusal(old, s.arguments(testenv.FreePort(t))...)
		s.start(current)
		s.stop()

		s.start(old)
		s.ledger.callOn(s.Process)
		s.Kill()
		s.start(current)
	}
}

// TestMovingToRedisAfterAKill is the same for Redis, which has only to keep the keys.
func TestMovingToRedisAfterAKill(t *testing.T) {
	t.Parallel()
	redis := realredis.Tool(t, "redis-server")
	s := newKilledSite(t, 1000)
	s.ledger.callOn(s.Process)
	s.Kill()
	s.expectRefusal(redis, "--bind", "127.0.0.1", "--port", fmt.Sprint(testenv.FreePort(t)), "--dir", s.dir, "--appendonly", "yes")
	s.start(harness.Binary(t, false))
	want := valuesOf(t, s.Conn())
	s.stop()

	for _, appendOnly := range []string{"yes", "no"} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(s.dir)); err != nil {
			t.Fatal(err)
		}
		conn, err := respclient.Dial(t.Context(), realredis.Start(t, "--dir", dir, "--appendonly", appendOnly).Address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if got := valuesOf(t, conn); !maps.Equal(got, want) {
			t.Errorf("under appendonly %s, the %d keys of Redis differ from our %d", appendOnly, len(got), len(want))
		}
	}
}

// valuesOf returns each key's value and expiry.
func valuesOf(t *testing.T, conn *respclient.Conn) map[string][2]string {
	t.Helper()
	keys := doAll(t, conn, []string{"KEYS *"})[0].Elements
	var commands []string
	for _, key := range keys {
		commands = append(commands, "GET "+key.Text, "PEXPIRETIME "+key.Text)
	}
	values, replies := map[string][2]string{}, doAll(t, conn, commands)
	for i, key := range keys {
		values[key.Text] = [2]string{replies[2*i].Raw, replies[2*i+1].Raw}
	}
	return values
}
