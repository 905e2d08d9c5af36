package compat_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// freshClone returns a copy of the tracked files, with the changes that are not committed yet.
func freshClone(t *testing.T) string {
	realredis.Tool(t, "git")
	clone := t.TempDir()
	if err := testenv.RunIn("..", "sh", "-c", `git ls-files -z | xargs -0 cp --parents -t "$0"`, clone); err != nil {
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

// TestReadmeCommands pastes the README's commands in order. Each port becomes one free port, so two
// programs that would clash there clash here too.
func TestReadmeCommands(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	realredis.Tool(t, "redis-cli")
	realredis.Tool(t, "curl")
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := indentedCommands(string(readme))
	if len(commands) != 6 || commands[1] != "go test ./..." {
		t.Fatalf("want six commands, with the tests second: %q", commands)
	}
	clone := freshClone(t)
	freePort := func() string { return strconv.Itoa(testenv.FreePort(t)) }
	store, console, gate := freePort(), freePort(), freePort()
	ports := strings.NewReplacer("6379", store, "9121", console, "8080", gate,
		"--policy-file", "--port "+store+" --policy-file", "redis-cli", "redis-cli -p "+store)
	serve := func(command, port string) {
		// go run compiles first, which on a busy machine takes longer than a wait may.
		if err := testenv.RunIn(clone, "go", "build", "-o", os.DevNull, strings.Fields(command)[2]); err != nil {
			t.Fatal(err)
		}
		shell := pasted(t, clone, ports.Replace(command),
			"PORT="+gate, "GRPC_PORT=0", "DEBUG_PORT=0", "CELLGATE_STORE_TIMEOUT=1m", "GOTMPDIR="+t.TempDir())
		shell.Stdout, shell.Stderr = os.Stderr, os.Stderr
		if err := shell.Start(); err != nil {
			t.Fatal(err)
		}
		go shell.Wait()
		waitFor(t, command+" to listen", func() bool {
			conn, err := net.Dial("tcp", "127.0.0.1:"+port)
			return err == nil && conn.Close() == nil
		})
	}
	prints := func(command, pattern string) {
		waitFor(t, command+" to print "+pattern, func() bool {
			output, err := pasted(t, clone, ports.Replace(command)).Output()
			return err == nil && regexp.MustCompile(pattern).Match(output)
		})
	}
	serve(commands[0], store)
	serve(commands[2], gate)
	prints(commands[3], `429\n`)
	prints("curl -sf "+regexp.MustCompile(`http://localhost\S*`).FindString(string(readme)), `(?i)<html`)
	prints(commands[4], `^OK\n$`)
	prints(commands[3], `^(200\n){30}$`)
	prints(commands[5], `^1\n$`)
	prints(commands[3], `429\n`)
}

// TestInstallSteps pastes each start page's install step, and then uses what it has installed.
func TestInstallSteps(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	program := codeBlocks(t, "start/go.md", "Limit requests", 1)[0]
	for _, step := range []struct{ page, tool, use string }{
		{"install.md", "go", `"$GOBIN/cellserver" check deploy/policies.conf && "$GOBIN/cellgate" validate deploy/cellgate/rules.yaml`},
		{"go.md", "go", `printf %s "$PROGRAM" >main.go && go mod tidy && go build`},
		{"python.md", "python3", `python -c 'import cellserver.asgi, fastapi, uvicorn'`},
		{"node.md", "npm", `node -e 'require("cellserver/express"); require("express")'`},
	} {
		t.Run(step.page, func(t *testing.T) {
			realredis.Tool(t, step.tool)
			clone := freshClone(t)
			script := strings.Join(indentedCommands(docSection(t, "start/"+step.page, "Install")), "\n")
			folder := clone
			if strings.Contains(script, "/path/to/clone") {
				folder, script = t.TempDir(), strings.ReplaceAll(script, "/path/to/clone", clone)
			}
			// Without a package.json, npm would take any folder above that has one for the project.
			writeText(t, filepath.Join(folder, "package.json"), "{}")
			shell := pasted(t, folder, script+"\n"+step.use, "GOBIN="+t.TempDir(), "PROGRAM="+program)
			if output, err := shell.CombinedOutput(); err != nil {
				t.Fatalf("%s\n%v\n%s", script, err, output)
			}
		})
	}
}
