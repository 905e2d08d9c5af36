package deploy_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestImageCLIAgreesWithRedis compares the output and the exit codes of the two redis-cli programs.
func TestImageCLIAgreesWithRedis(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	// The certificate does not name the address that is dialled.
	files, stranger := harness.MakeCertificatesFor(t, "redis", net.IPv4(127, 0, 0, 9)), harness.MakeCertificates(t)
	folder := t.TempDir()
	if err := testenv.RunIn(folder, realredis.Tool(t, "openssl"), strings.Fields(
		"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=client -out crt -keyout key")...); err != nil {
		t.Fatal(err)
	}
	if err := testenv.RunIn(filepath.Dir(files.Authority), "openssl", "rehash", "."); err != nil {
		t.Fatal(err)
	}
	open, locked, secure := testenv.FreePort(t), testenv.FreePort(t), fmt.Sprint(testenv.FreePort(t))
	harness.StartAs(t, false, open, "--unixsocket", filepath.Join(folder, "s"), "--tls-port", secure,
		"--tls-cert-file", files.Certificate, "--tls-key-file", files.Key, "--tls-ca-cert-file", filepath.Join(folder, "crt"))
	harness.StartAs(t, false, locked, "--requirepass", "x", "--user app on >p@ss +ping")
	expand := strings.NewReplacer("OPEN", fmt.Sprint(open), "LOCKED", fmt.Sprint(locked), "SECURE", secure,
		"CLOSED", fmt.Sprint(testenv.FreePort(t)), "CADIR", filepath.Dir(files.Authority), "CA", files.Authority, "STRANGER", stranger.Authority)

	type outcome struct {
		code           int
		stdout, stderr string
	}
	both := func(line string, env ...string) (ours, theirs outcome) {
		run := func(command *exec.Cmd) outcome {
			var stdout, stderr strings.Builder
			command.Args[0], command.Dir, command.Stdout, command.Stderr = "redis-cli", folder, &stdout, &stderr
			command.Env = append(append(os.Environ(), "CELLSERVER_IMAGE=yes"), env...)
			_ = command.Run()
			return outcome{command.ProcessState.ExitCode(), stdout.String(), stderr.String()}
		}
		words := strings.Split(expand.Replace(line), " ")
		return run(testenv.Command(testenv.Program(t, "cellserver"), words...)), run(realredis.CLI(t, words...))
	}
	for _, line := range []string{
		"-p OPEN ping", "-h localhost -p OPEN -c --raw PING", "-p OPEN ping hello", "-p OPEN --no-raw ping hello", "-p OPEN ping -a x",
		"-p OPEN --raw incrby ping 0", "-p LOCKED incrby ping 0", "-p OPEN set k v", "-p OPEN get k", "-p OPEN get none", "-p OPEN -e incr k",
		"-p OPEN info cluster", "-p OPEN --no-raw info cluster", "-p LOCKED info cluster", "-p OPEN cluster info", "-p OPEN keys none",
		"-p OPEN eval return{1,{'a',{},false},{err='E'}} 0", "-p OPEN --no-raw eval return{1,{'a',{},false},{err='E'},4,5,6,7,8,9,10} 0",
		"-p OPEN --csv eval return{1,{'a',{},false},{err='E'},{ok='S'}} 0", "-p OPEN --csv info cluster", "-p LOCKED --csv ping",
		"-p OPEN --csv ping \"é\\\n\v", "-p OPEN --csv --no-raw ping \"é\\\n\v",
		"-p OPEN -n 3 ping", "-p OPEN -e -n 99 ping", "-p OPEN -e -a x ping", "-p OPEN -a  ping", "-p OPEN --user app ping",
		"-p LOCKED ping", "-p LOCKED -e ping", "-p LOCKED --no-raw ping", "-p LOCKED -n 1 ping", "-p LOCKED -a x ping",
		"-p LOCKED --no-auth-warning --pass x ping", "-p LOCKED -a -wrong -n 1 ping", "-p LOCKED -e -a wrong ping",
		"-p LOCKED --user app --pass p@ss -n 1 ping", "-u redis://x@127.0.0.1:LOCKED/2 ping", "-u redis://app:p%40ss@localhost:LOCKED ping",
		"-u redis://127.0.0.1:CLOSED -p OPEN ping", "-p CLOSED ping", "-s s -p CLOSED ping", "-s missing ping",
		"-p SECURE --tls --cacert CA --cert crt --key key ping", "-p SECURE --tls --insecure --sni a --cert crt --key key ping",
		"-u rediss://127.0.0.1:SECURE --cacertdir CADIR --cert crt --key key ping", "-p SECURE ping",
	} {
		for _, env := range [][]string{nil, {"REDISCLI_AUTH=x"}, {"REDISCLI_AUTH="}} {
			if ours, theirs := both(line, env...); ours != theirs {
				t.Errorf("%s %s:\n got %#v\nwant %#v", env, line, ours, theirs)
			}
		}
	}
	// Each TLS library has its own words for these.
	for _, line := range []string{
		"-p SECURE --tls --cacert CA ping", "-p SECURE --tls --cert crt --key key ping", "-p SECURE --tls --cacert missing ping",
		"-p SECURE --tls --cacert STRANGER --cert crt --key key ping", "-p SECURE --tls --cacert CA --cert crt ping",
	} {
		if ours, theirs := both(line); ours.code != 1 || theirs.code == 0 || ours.stdout != "" || ours.stderr == "" {
			t.Errorf("%s:\n got %#v\nwant %#v", line, ours, theirs)
		}
	}
}
