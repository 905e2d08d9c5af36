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
	if len(lines) != 26 || lines[1] != "go run ./cmd/cellserver" || !strings.Contains(lines[2], "CL.THROTTLE") || lines[8] != "go test ./..." {
		t.Fatalf("want the clone, the server, CL.THROTTLE with its reply, the tests, four commands on a policy, and a replay: %q", lines)
	}
	command := func(line int) string { return strings.TrimPrefix(lines[line], "$ ") }
	reply := ""
	for _, line := range lines[3:8] {
		reply += strings.Fields(line)[2] + `\n`
	}
	s := openTerminals(t)
	ended := s.serve(command(1), s.store)
	s.prints(command(2), "^"+reply+"$")
	s.prints("redis-cli SHUTDOWN", `^$`)
	<-ended
	s.serve(command(9), s.store)
	s.prints(command(10), "^"+lines[11]+`\n$`)
	s.prints(command(12), "^"+lines[13]+`\n$`)
	// The columns' widths and the time until the month ends depend on the day.
	usedAndLeft := strings.Join(strings.Fields(lines[18])[:5], " +")
	s.prints(command(14)+" --url redis://127.0.0.1:6379", "(?s)^"+regexp.QuoteMeta(lines[15])+".*burst 200.*"+usedAndLeft)
	s.prints(command(20), regexp.QuoteMeta(strings.Join(lines[22:], "\n")))
}

func TestPolicyTourCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "curl")
	page := harness.ReadText(t, "../../docs/start/policy.md")
	commands := harness.CodeBlocks(t, "start/policy.md", "From a policy to a 429", 5)
	for i := range commands {
		commands[i] = strings.TrimSpace(commands[i])
	}
	s := openTerminals(t)
	s.serve(commands[0], s.store)
	s.serve(commands[1], s.gate)
	s.prints(commands[2], `429\n`)
	s.prints("curl -sf "+regexp.MustCompile(`http://localhost\S*`).FindString(page), `(?i)<html`)
	s.prints(commands[3], `^OK\n$`)
	s.prints(commands[2], `^ *30 200\n$`)
	s.prints(commands[4], `^1\n$`)
	s.prints(commands[2], `429\n`)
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
