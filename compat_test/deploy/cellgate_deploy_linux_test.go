package deploy_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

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
	healthy func() bool
}

// run starts a command, or else the entry point, on free ports and waits for the health check.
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

	if words == nil {
		words = jsonWords(t, i.line(`ENTRYPOINT (.*)`))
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
	return gateContainer{g, testenv.Address(metricsPort), healthy}
}

// countsIn requires that a request to /check passes and leaves a key in the store.
func (c gateContainer) countsIn(store *harness.Process, password string) {
	c.T.Helper()
	client := harness.GoRedis(c.T, store, func(o *redis.Options) { o.Password = password })
	harness.WaitFor(c.T, "the store has a key", func() bool {
		if status, reply := harness.AskGate("GET", "http://"+c.HTTP+"/check", ""); status != 200 && status != 429 {
			c.T.Fatalf("/check: %d %s", status, reply)
		}
		return len(client.Keys(c.T.Context(), "gate:*").Val()) > 0
	})
	if strings.Contains(c.Log(), awkwardPassword) {
		c.T.Errorf("the log has the password: %s", c.Log())
	}
}

// variablesIn returns NAME=value for each match of a pattern with these two groups.
func variablesIn(text, pattern string, local *strings.Replacer) (environment []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		environment = append(environment, match[1]+"="+local.Replace(match[2]))
	}
	return environment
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

func TestCellgateCompose(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	i, text := newGateImage(t), deployed(t, "compose-cellgate.yaml")
	store := harness.Start(t, "--requirepass", awkwardPassword)
	i.addFile(submatch(t, `"\./cellgate:(.*):ro"`, text)+"/rules.yaml", deployed(t, "cellgate/rules.yaml"))
	local := strings.NewReplacer("${PASSWORD}", awkwardPassword, "cellserver:6379", store.Address)
	i.run(variablesIn(text, `(?m)^ +([A-Z_]+): (.*)$`, local)).countsIn(store, awkwardPassword)
}

// TestChartCellgate runs a pod of the chart's cellgate, with its rules laid out as a ConfigMap's are.
func TestChartCellgate(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	const rules = `{domain: api, descriptors: [{key: remote_address, rate_limit: {rule: 1000000/year}}],
check: {descriptors: [{entries: [{key: remote_address, from: address}]}]}}`
	c := renderChart(t, "--set=single=true,cellgate.trustedProxies=10.244.0.0/16,cellgate.replicas=3,cellgate.env.CELLGATE_DRAIN_DELAY=1h",
		"--set-literal=cellgate.rules="+rules)
	store := c.install().pods[0]
	spec := c.find("Deployment", "cellserver-cellgate").Spec.Template.Spec
	gate := spec.Containers[0]

	// It runs in the server's image, which sets no variables.
	i := newGateImage(t)
	i.environment = nil
	mount := gate.VolumeMounts[0].MountPath
	i.addFile(mount+"/..2026/rules.yaml", c.find("ConfigMap", spec.Volumes[0].ConfigMap.Name).Data["rules.yaml"])
	for name, target := range map[string]string{"..data": "..2026", "rules.yaml": "..data/rules.yaml"} {
		if err := os.Symlink(target, filepath.Join(i.root, mount, name)); err != nil {
			t.Fatal(err)
		}
	}
	for name, value := range c.variables(gate, "") {
		i.environment = append(i.environment, name+"="+strings.Replace(value, clusterService, store.Address, 1))
	}
	pod := i.run(nil, gate.Command...)
	pod.countsIn(store.Process, chartPassword("admin"))
	isFine(t, "http://"+pod.metrics+"/metrics")

	// The probes pass without the store.
	store.Kill()
	check := "http://" + pod.HTTP + "/check"
	isFine(t, check)
	for _, probe := range []chartProbe{gate.LivenessProbe, gate.ReadinessProbe} {
		isFine(t, "http://"+pod.HTTP+probe.HTTPGet.Path)
	}

	// A draining pod is not ready, and serves on.
	pod.Signal(syscall.SIGTERM)
	harness.WaitFor(t, "the pod is not ready", func() bool { return !pod.healthy() })
	if status, reply := harness.AskGate("GET", check, ""); status != http.StatusOK {
		t.Errorf("while draining: %d %s", status, reply)
	}
}
