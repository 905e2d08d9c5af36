package process_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
)

const (
	soundPolicies  = "tokens month 1M/month\ntokens:pro month 50M/month\n"
	keptPolicyFile = "kept-policies.conf"
)

// A policyServer is a server whose dir and policy file outlast its processes.
type policyServer struct {
	*harness.Process
	t         *testing.T
	client    *redis.Client
	dir, file string
}

func newPolicyServer(t *testing.T, policies string) *policyServer {
	s := &policyServer{t: t, dir: t.TempDir(), file: filepath.Join(t.TempDir(), "policies.conf")}
	s.write(policies)
	return s
}

// write replaces the file as Kubernetes does, by turning a link.
func (s *policyServer) write(policies string) {
	target := filepath.Join(s.t.TempDir(), "policies.conf")
	harness.WriteText(s.t, target, policies)
	s.must(os.Symlink(target, s.file+".new"))
	s.must(os.Rename(s.file+".new", s.file))
}

func (s *policyServer) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *policyServer) arguments(more ...string) []string {
	return append([]string{"--dir", s.dir, "--policy-file", s.file, "--shards", "1"}, more...)
}

func (s *policyServer) start(more ...string) {
	s.t.Helper()
	s.Process = harness.Start(s.t, s.arguments(more...)...)
	s.client = harness.GoRedis(s.t, s.Process, nil)
	s.await("INFO persistence", "\nloading:0")
}

func (s *policyServer) do(command string) string {
	var words []any
	for word := range strings.FieldsSeq(command) {
		words = append(words, word)
	}
	return fmt.Sprint(s.client.Do(s.t.Context(), words...).Result())
}

func (s *policyServer) want(command, text string) {
	s.t.Helper()
	if got := s.do(command); !strings.Contains(got, text) {
		s.t.Errorf("%s answers %s, want %q", command, got, text)
	}
}

func (s *policyServer) await(command, text string) {
	s.t.Helper()
	harness.WaitFor(s.t, command+" answers "+text, func() bool { return strings.Contains(s.do(command), text) })
}

func (s *policyServer) wantExit(code int, text string, arguments ...string) {
	s.t.Helper()
	got, stdout, stderr := harness.ExitCode(s.t, arguments...)
	if unwrapped := strings.Join(strings.Fields(stdout+stderr), " "); got != code || !strings.Contains(unwrapped, text) {
		s.t.Errorf("%q exits with %d, want %d and %q:\n%s%s", arguments, got, code, text, stdout, stderr)
	}
}

func (s *policyServer) hasCopy() bool {
	_, err := os.Stat(filepath.Join(s.dir, keptPolicyFile))
	return err == nil
}

func TestFaultyPolicyFileNeverTakesEffect(t *testing.T) {
	for name, row := range map[string]struct{ content, logged, problem string }{
		"removal": {strings.Replace(soundPolicies, "pro", "por", 1), "would remove the plan tokens:pro", "would remove the plan tokens:pro"},
		"invalid": {strings.Replace(soundPolicies, "/month", "/mnth", 1), "policies.conf:1", "cannot load its policy file, and keeps"},
		"missing": {"", "cannot read the policy file", "cannot load its policy file, and keeps"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newPolicyServer(t, soundPolicies)
			s.start()
			s.want("CL.ASSIGN acme PLAN pro", "OK")
			s.want("CL.CHECK acme tokens 3000000", " 47000000 ")
			s.wantExit(0, "is valid", append([]string{"check", "--config"}, s.arguments()...)...)
			if s.write(row.content); row.content == "" {
				s.must(os.Remove(s.file))
			}
			wantHeldBack := func() {
				t.Helper()
				s.Logs(row.logged)
				s.want("CL.CHECK acme tokens 0", " 47000000 ")
				s.want("INFO policies", "policy_last_load_status:err")
				s.wantExit(1, row.problem, "status", "--url", "redis://"+s.Address)
				s.wantExit(0, row.problem, "status", "--nodes-only", "--url", "redis://"+s.Address)
				s.wantExit(1, row.logged, append([]string{"check", "--config"}, s.arguments()...)...) // which fails systemctl reload
			}
			wantHeldBack()
			s.Kill()
			s.start()
			wantHeldBack()
			s.Stop(syscall.SIGTERM)
			s.start()
			wantHeldBack()

			s.must(s.Command.Process.Signal(syscall.SIGHUP))
			harness.WaitFor(t, "SIGHUP has reloaded the file", func() bool { return s.CountLogged(row.logged) == 2 })
			wantHeldBack()

			// The copy serves as a policy file.
			s.write(harness.ReadText(t, filepath.Join(s.dir, keptPolicyFile)))
			s.await("INFO policies", "policy_last_load_status:ok")
		})
	}
}

func TestOnlyPolicyLoadRemoves(t *testing.T) {
	t.Parallel()
	s := newPolicyServer(t, soundPolicies+"old l 1/1h\n")
	s.start()
	s.Kill()
	s.write(soundPolicies)
	s.start()
	s.want("CL.CHECK a old 1", "[0 ")
	s.want("CL.POLICY LOAD", "OK")
	s.Kill()
	s.start()
	s.want("CL.CHECK a old 1", "unknown policy")
	s.want("INFO policies", "policy_last_load_status:ok")
}

func TestStartsThatGoByThePolicyFileAlone(t *testing.T) {
	for name, prepare := range map[string]func(s *policyServer) (arguments []string){
		"another path":  func(s *policyServer) []string { s.file += ".other"; return nil },
		"saves nothing": func(*policyServer) []string { return []string{"--save", ""} },
		"outdated copy": func(s *policyServer) []string { // as after a run of an earlier release
			s.start("--policy-file", "")
			s.want("CL.THROTTLE k 1 1 3600", "[0 ")
			s.Stop(syscall.SIGTERM)
			return nil
		},
		"damaged copy": func(s *policyServer) []string {
			s.must(os.Truncate(filepath.Join(s.dir, keptPolicyFile), 100))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newPolicyServer(t, soundPolicies)
			s.start()
			s.Stop(syscall.SIGTERM)
			more := prepare(s)
			s.write("api minute many\n")
			// A server that got past its policies would exit too, with another error, since it cannot listen there.
			nowhere := []string{"--port", "0", "--unixsocket", filepath.Join(s.dir, "missing", "socket")}
			s.wantExit(1, "Fatal error: "+s.file+":1: a rule", s.arguments(append(more, nowhere...)...)...)
			s.write("api minute 5/1m\n")
			s.start(more...)
			s.want("CL.CHECK a tokens 1", "unknown policy")
			s.want("INFO policies", "policy_last_load_status:ok")
		})
	}
}

func TestKeptPoliciesFollowConfigSet(t *testing.T) {
	t.Parallel()
	s := newPolicyServer(t, soundPolicies)
	s.start("--save", "")
	s.write("other l 1/1h\n")
	s.await("INFO health", "a restart may apply the file")
	s.wantExit(1, "would remove", "status", "--nodes-only", "--url", "redis://"+s.Address)
	if entries, err := os.ReadDir(s.dir); len(entries) > 0 || err != nil {
		t.Errorf("a server that saves nothing has written %v, %v", entries, err)
	}
	s.want("CONFIG SET appendonly yes", "OK")
	harness.WaitFor(t, "the policies are kept", s.hasCopy)
	s.want("CONFIG SET appendonly no", "OK")
	if s.want("CL.POLICY LOAD", "OK"); s.hasCopy() {
		t.Error("the copy of the former policies remains")
	}
}

func TestPoliciesThatCannotBeSaved(t *testing.T) {
	t.Parallel()
	s := newPolicyServer(t, soundPolicies)
	obstacle := filepath.Join(s.dir, "temp-"+keptPolicyFile)
	s.must(os.MkdirAll(filepath.Join(obstacle, "in the way"), 0o700))
	s.start()
	s.write("other l 1/1h\n")
	s.want("CL.POLICY LOAD", "OK")
	s.want("CL.CHECK a other 1", "[0 ")
	s.wantExit(1, "cannot save its policies in force", "status", "--url", "redis://"+s.Address)
	s.must(os.RemoveAll(obstacle))
	s.Logs("The policies in force are saved")
	s.wantExit(0, "", "status", "--url", "redis://"+s.Address)
}

// The old rule regains a token each millisecond, and the new one none during the test. So a server that has lost the time
// of the edit shows less usage.
func TestBucketRefillsAtNewRateSinceEditOnEveryNode(t *testing.T) {
	t.Parallel()
	const fast, slow = "api rate 1000/1s burst 500000\n", "api rate 1/1h burst 500000\n"
	usage := func(s *policyServer) int64 {
		t.Helper()
		reply, err := s.client.Do(t.Context(), "CL.USAGE", "acme").Result()
		s.must(err)
		return harness.MapsIn(harness.MapsIn(reply.(map[any]any), "policies")[0], "limits")[0]["used"].(int64)
	}
	master := newPolicyServer(t, fast)
	master.start("--aof-min-ttl", "0")
	master.want("CL.CHECK acme api 400000", "[0 ")
	master.write(slow)
	master.want("CL.POLICY LOAD", "OK")
	want := usage(master)
	wantUsage := func(s *policyServer, when string) {
		t.Helper()
		if got := usage(s); got != want {
			t.Errorf("%s, the usage is %d, want %d", when, got, want)
		}
	}
	master.Kill()
	master.start("--repl-diskless-sync-delay", "0")
	wantUsage(master, "after a crash")

	replica := newPolicyServer(t, slow)
	host, port, _ := net.SplitHostPort(master.Address)
	replica.start("--replicaof", host, port)
	replica.await("INFO replication", "master_link_status:up")
	master.Kill()
	replica.want("REPLICAOF NO ONE", "OK")
	wantUsage(replica, "after a failover to a new replica")
	replica.Stop(syscall.SIGTERM)
	replica.start()
	wantUsage(replica, "after its restart")
}
