package deploy_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// freshClone returns a copy of the tracked files, with the changes that are not committed yet.
func freshClone(t *testing.T) string {
	realredis.Tool(t, "git")
	clone := t.TempDir()
	if err := testenv.RunIn("../..", "sh", "-c", `git ls-files -z | xargs -0 cp --parents -t "$0"`, clone); err != nil {
		t.Fatal(err)
	}
	return clone
}

// indentedCommands returns the lines of a page's indented code blocks.
func indentedCommands(text string) (commands []string) {
	for _, line := range regexp.MustCompile(`(?m)^    (\S.*)$`).FindAllStringSubmatch(text, -1) {
		commands = append(commands, line[1])
	}
	return commands
}

// pasted returns a shell that runs a script in a folder, and that ends with the test.
func pasted(t *testing.T, folder, script string, environment ...string) *exec.Cmd {
	shell := testenv.Command("sh", "-ec", script)
	shell.Dir, shell.Env = folder, append(os.Environ(), environment...)
	testenv.EndWithTest(t, shell)
	return shell
}

// terminals paste a page's commands in a fresh clone. Each port becomes one free port, so two programs
// that would clash on the page clash here too.
type terminals struct {
	t                  *testing.T
	clone, store, gate string
	ports              *strings.Replacer
}

func openTerminals(t *testing.T) terminals {
	realredis.Tool(t, "redis-cli")
	freePort := func() string { return strconv.Itoa(testenv.FreePort(t)) }
	store, gate := freePort(), freePort()
	return terminals{t, freshClone(t), store, gate,
		strings.NewReplacer("6379", store, "9121", freePort(), "8080", gate, "redis-cli", "redis-cli -p "+store)}
}

// serve pastes a go run, and returns when the program listens. The channel is closed when it has ended.
func (s terminals) serve(command, port string) <-chan struct{} {
	// go run compiles first, which on a busy machine takes longer than a wait may.
	if err := testenv.RunIn(s.clone, "go", "build", "-o", os.DevNull, strings.Fields(command)[2]); err != nil {
		s.t.Fatal(err)
	}
	if port == s.store {
		command += " --port 6379"
	}
	shell := pasted(s.t, s.clone, s.ports.Replace(command),
		"PORT="+s.gate, "GRPC_PORT=0", "DEBUG_PORT=0", "CELLGATE_STORE_TIMEOUT=1m", "GOTMPDIR="+s.t.TempDir())
	shell.Stdout, shell.Stderr = os.Stderr, os.Stderr
	if err := shell.Start(); err != nil {
		s.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { shell.Wait(); close(ended) }()
	harness.WaitFor(s.t, command+" to listen", func() bool {
		conn, err := net.Dial("tcp", "127.0.0.1:"+port)
		return err == nil && conn.Close() == nil
	})
	return ended
}

func (s terminals) prints(command, pattern string) {
	harness.WaitFor(s.t, command+" to print "+pattern, func() bool {
		output, err := pasted(s.t, s.clone, s.ports.Replace(command)).Output()
		return err == nil && regexp.MustCompile(pattern).Match(output)
	})
}

func TestReadmeCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	lines := indentedCommands(harness.ReadText(t, "../../README.md"))
	if len(lines) != 16 || lines[1] != "go run ./cmd/cellserver" || lines[15] != "go test ./..." {
		t.Fatalf("want the clone, the server, an allowed and a refused call with their replies, and the tests: %q", lines)
	}
	command := func(line int) string { return strings.TrimPrefix(lines[line], "$ ") }
	reply := func(firstLine int) (numbers string) {
		for _, line := range lines[firstLine : firstLine+5] {
			numbers += strings.Fields(line)[2] + `\n`
		}
		return numbers
	}
	s := openTerminals(t)
	ended := s.serve(command(1), s.store)
	s.prints(command(2), "^"+reply(3)+"$")
	s.prints(command(8), `\n`+reply(10)+"$")
	s.prints("redis-cli SHUTDOWN", `^$`)
	<-ended
	s.prints("ls -d appendonlydir dump.rdb", `^appendonlydir\ndump.rdb\n$`)
}

// fromClone turns a command that starts an installed program into a go run.
func fromClone(command string) string { return "go run ./cmd/" + strings.TrimSpace(command) }

// TestPlansTour also puts cellgate in front, with the example rules that name a policy.
func TestPlansTour(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "curl")
	const page, heading = "how-to/plans.md", "Trying a plan"
	commands := harness.CodeBlocks(t, page, heading, 3)
	start, check, assign := commands[0], commands[1], commands[2]
	s := openTerminals(t)
	s.serve(fromClone(start), s.store)
	s.prints(check, ` 1\n$`)
	s.prints("curl -sf "+regexp.MustCompile(`http://localhost:\d+`).FindString(harness.DocSection(t, page, heading)), `(?i)<html`)
	s.prints(assign, `^OK\n$`)
	s.prints(check, `^ *30 0\n$`)

	const requests = `curl -s -o /dev/null -w '%{http_code}\n' 'http://127.0.0.1:8080/check?[1-30]' | sort | uniq -c`
	s.serve(fromClone("cellgate --rules deploy/cellgate/policy.yaml --store redis://127.0.0.1:6379"), s.gate)
	s.prints(requests, `429\n`)
	s.prints("redis-cli CL.ASSIGN 127.0.0.1 PLAN pro", `^OK\n$`)
	s.prints(requests, `^ *30 200\n$`)
	s.prints("redis-cli CL.UNASSIGN 127.0.0.1 PLAN", `^1\n$`)
	s.prints(requests, `429\n`)
}

// TestUsagePage asks the page's questions about a caller who is over one limit and near another.
func TestUsagePage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "jq")
	const page = "how-to/usage.md"
	installed := strings.NewReplacer("cellserver ", "CELLSERVER_URL=redis://127.0.0.1:6379 ./cellserver ").Replace
	history := harness.CodeBlocks(t, page, "Who was refused in the last hour?", 2)
	s := openTerminals(t)
	copyFile(t, harness.Binary(t, false), filepath.Join(s.clone, "cellserver"))
	ended := s.serve(fromClone(history[0]), s.store)
	// These calls cost more than the burst, so they are refused however slowly the machine runs.
	s.prints("redis-cli -r 10 CL.CHECK alice api 21 && redis-cli CL.THROTTLE key 15 30 60 17", `^1\n`)
	s.prints("redis-cli CL.RESET alice api month 8000 && redis-cli CL.RESET bob api month 7999", `^OK\nOK\n$`)
	s.prints(installed(harness.CodeBlocks(t, page, "Who is being refused now?", 1)[0]), `(?s)alice +api minute.*Caller alice.*8,000`)
	s.prints(harness.CodeBlocks(t, page, "Who is near their quota?", 1)[0], `^0\nalice\n$`)
	s.prints(installed(harness.CodeBlocks(t, page, "Is this limit too tight?", 1)[0]), `(?s)burst 20 would refuse.*burst 50 would refuse`)

	// A stopping server logs its refusals at once.
	s.prints("redis-cli SHUTDOWN", `^$`)
	<-ended
	const tooOld = `{"caller": "alice", "count": 5, "reason": "limit", "limit": "api minute", "since": "2020-01-01T00:00:00Z"}`
	s.prints("echo '"+tooOld+"' >>cellserver.log; "+strings.Replace(history[1], "jq -n", "jq -cSn", 1),
		"^"+regexp.QuoteMeta(`{"alice":{"api minute":10},"key":{"30/1m burst 16":1}}`))
}

// TestInstallSteps pastes each start page's install step, and then uses what it has installed.
func TestInstallSteps(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	program := harness.CodeBlocks(t, "start/go.md", "Limit requests", 1)[0]
	for _, step := range []struct{ page, section, tool, use string }{
		{"install.md", "With Go", "go", `"$GOBIN/cellserver" check deploy/policies.conf && "$GOBIN/cellgate" validate deploy/cellgate/rules.yaml`},
		{"go.md", "Install", "go", `printf %s "$PROGRAM" >main.go && go mod tidy && go build`},
		{"python.md", "Install", "python3", `python -c 'import cellserver.asgi, fastapi, uvicorn'`},
		{"node.md", "Install", "npm", `node -e 'require("cellserver/express"); require("express")'`},
	} {
		t.Run(step.page, func(t *testing.T) {
			realredis.Tool(t, step.tool)
			clone := freshClone(t)
			// A git URL is another way to install, which the packages' own tests try.
			isFromGit := func(command string) bool { return strings.Contains(command, "git+file:") }
			script := strings.Join(slices.DeleteFunc(indentedCommands(harness.DocSection(t, "start/"+step.page, step.section)), isFromGit), "\n")
			folder := clone
			if strings.Contains(script, "/path/to/clone") {
				folder, script = t.TempDir(), strings.ReplaceAll(script, "/path/to/clone", clone)
			}
			// Without a package.json, npm would take any folder above that has one for the project.
			harness.WriteText(t, filepath.Join(folder, "package.json"), "{}")
			shell := pasted(t, folder, script+"\n"+step.use, "GOBIN="+t.TempDir(), "PROGRAM="+program)
			if output, err := shell.CombinedOutput(); err != nil {
				t.Fatalf("%s\n%v\n%s", script, err, output)
			}
		})
	}
}
