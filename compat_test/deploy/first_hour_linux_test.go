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
	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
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
	if len(lines) != 20 || lines[0] != "go run ./cmd/cellserver" || !strings.Contains(lines[1], "CL.THROTTLE") || lines[7] != "go test ./..." {
		t.Fatalf("want the server, CL.THROTTLE with its reply, the tests, a replay with its report, three commands on a policy and status: %q", lines)
	}
	reply := ""
	for _, line := range lines[2:7] {
		reply += strings.Fields(line)[2] + `\n`
	}
	s := openTerminals(t)
	ended := s.serve(lines[0], s.store)
	s.prints(strings.TrimPrefix(lines[1], "$ "), "^"+reply+"$")
	s.prints("redis-cli SHUTDOWN", `^$`)
	<-ended
	s.prints(strings.TrimPrefix(lines[8], "$ "), regexp.QuoteMeta(strings.Join(lines[10:14], "\n")))
	s.serve(lines[14], s.store)
	s.prints(lines[15], `^OK\n$`)
	s.prints(lines[16], `(?s)^0\n.*burst 200`)
	s.prints(strings.TrimPrefix(lines[17], "$ ")+" --url redis://127.0.0.1:6379", lines[19])
}

func TestPolicyTourCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "curl")
	page := harness.ReadText(t, "../../docs/start/policy.md")
	commands := indentedCommands(page)
	if len(commands) != 5 {
		t.Fatalf("want five commands: %q", commands)
	}
	s := openTerminals(t)
	s.serve(commands[0], s.store)
	s.serve(commands[1], s.gate)
	s.prints(commands[2], `429\n`)
	s.prints("curl -sf "+regexp.MustCompile(`http://localhost\S*`).FindString(page), `(?i)<html`)
	s.prints(commands[3], `^OK\n$`)
	s.prints(commands[2], `^(200\n){30}$`)
	s.prints(commands[4], `^1\n$`)
	s.prints(commands[2], `429\n`)
}

// TestInstallSteps pastes each start page's install step, and then uses what it has installed.
func TestInstallSteps(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	program := harness.CodeBlocks(t, "start/go.md", "Limit requests", 1)[0]
	for _, step := range []struct{ page, tool, use string }{
		{"install.md", "go", `"$GOBIN/cellserver" check deploy/policies.conf && "$GOBIN/cellgate" validate deploy/cellgate/rules.yaml`},
		{"go.md", "go", `printf %s "$PROGRAM" >main.go && go mod tidy && go build`},
		{"python.md", "python3", `python -c 'import cellserver.asgi, fastapi, uvicorn'`},
		{"node.md", "npm", `node -e 'require("cellserver/express"); require("express")'`},
	} {
		t.Run(step.page, func(t *testing.T) {
			realredis.Tool(t, step.tool)
			clone := freshClone(t)
			// A git URL is another way to install, which the packages' own tests try.
			isFromGit := func(command string) bool { return strings.Contains(command, "git+file:") }
			script := strings.Join(slices.DeleteFunc(indentedCommands(harness.DocSection(t, "start/"+step.page, "Install")), isFromGit), "\n")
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
