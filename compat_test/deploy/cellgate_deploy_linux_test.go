package deploy_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// awkwardPassword would need escaping in a URL, and looks like user:password.
const awkwardPassword = "a:b@c/d%e#f"

// A gateImage is a folder with what the Dockerfile's target cellgate has.
type gateImage struct {
	*imageRoot
	environment []string
}

func newGateImage(t *testing.T) *gateImage {
	t.Helper()
	if os.Getuid() != 0 {
		realredis.Missing(t, "only root may change the root folder")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dockerfile := deployed(t, "../Dockerfile")
	i := &imageRoot{t: t, data: "/", root: t.TempDir()}
	i.lastStage = submatch(t, `(?s)FROM scratch AS cellgate\n(.*?)\nFROM `, dockerfile)
	_, err := fmt.Sscan(i.line(`USER (\d+):\d+`), &i.user)
	must(err)
	must(os.Chmod(i.root, 0o755))
	copyFile(t, harness.StaticBinary(t, "cellgate"), filepath.Join(i.root, i.line(`COPY --from=build /out/cellgate (.*)`)))

	bin := filepath.Join(i.root, i.line(`COPY --from=build /out/bin (.*)`))
	target, name, _ := strings.Cut(submatch(t, `RUN ln -s (.*)`, dockerfile), " /out/bin/")
	must(os.Mkdir(bin, 0o755))
	must(os.Symlink(target, filepath.Join(bin, name)))
	return &gateImage{i, strings.Fields(i.line(`ENV (.*)`))}
}

// A gateContainer is a cellgate that runs in a gateImage.
type gateContainer struct {
	*harness.Gate
	metrics string // host:port
}

// run starts a command on free ports and waits for the health check.
func (i *gateImage) run(environment []string, words ...string) gateContainer {
	t := i.t
	t.Helper()
	g := &harness.Gate{T: t, Ended: make(chan struct{})}
	metricsPort := testenv.FreePort(t)
	var all []string
	for _, variable := range i.environment {
		all = append(all, strings.Replace(variable, "=:9090", fmt.Sprint("=:", metricsPort), 1))
	}
	for name, address := range map[string]*string{"PORT": &g.HTTP, "GRPC_PORT": &g.GRPC, "DEBUG_PORT": &g.Debug} {
		port := testenv.FreePort(t)
		*address = testenv.Address(port)
		all = append(all, fmt.Sprint(name, "=", port))
	}
	all = append(append(all, environment...), "CELLGATE_STORE_TIMEOUT=1m")
	inside := func(words []string) *exec.Cmd {
		command := i.command(words...)
		command.Env = all
		return command
	}
	healthy := func() bool { return inside(jsonWords(t, i.line(`HEALTHCHECK .* CMD (.*)`))).Run() == nil }
	if healthy() {
		t.Error("the container is healthy before it runs")
	}

	g.Command = inside(words)
	g.Command.Stdout, g.Command.Stderr = g, g
	if err := g.Command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = g.Command.Wait() // ProcessState tells how it ended
		close(g.Ended)
	}()
	t.Cleanup(g.Kill)
	harness.WaitFor(t, "the container is healthy or has ended", func() bool { return g.HasEnded() || healthy() })
	if g.HasEnded() {
		t.Fatalf("it does not start: %s", g.Log())
	}
	return gateContainer{g, testenv.Address(metricsPort)}
}

// TestCellgateImage runs the image as a manifest for envoyproxy/ratelimit does.
func TestCellgateImage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	i := newGateImage(t)
	i.addFile("/data/ratelimit/config/api.yaml", deployed(t, "cellgate/rules.yaml"))
	c := i.run([]string{
		"RUNTIME_ROOT=/data", "RUNTIME_SUBDIRECTORY=ratelimit", "RUNTIME_WATCH_ROOT=false",
	}, "/bin/ratelimit")

	// An address other than loopback's first shows that it listens for others, too.
	outside := strings.NewReplacer("127.0.0.1", "127.0.0.2")
	for _, page := range []string{c.HTTP + "/check", c.metrics + "/metrics"} {
		isFine(t, "http://"+outside.Replace(page))
	}
	(&harness.Process{T: t, Address: outside.Replace(c.GRPC)}).Dial().Close()
	isFine(t, "http://"+c.Debug+"/rlconfig")
	if status, _ := harness.AskGate("GET", "http://"+outside.Replace(c.Debug)+"/rlconfig", ""); status != 0 {
		t.Errorf("the debug port answers others with %d", status)
	}

	c.Signal(syscall.SIGTERM)
	if code := c.ExitCode(); code != 0 {
		t.Errorf("exit code %d: %s", code, c.Log())
	}
}
