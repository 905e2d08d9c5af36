package deploy_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A service is an image with its shell, in which a test starts a server as Compose would.
type service struct {
	*imageRoot
	port    string // which /etc/cellserver.conf names in place of the default
	logFile string
	server  *exec.Cmd
}

func newService(t *testing.T) *service {
	t.Helper()
	testenv.SkipUnlessAll(t)
	s := &service{imageRoot: newImage(t), port: fmt.Sprint(testenv.FreePort(t)), logFile: filepath.Join(t.TempDir(), "log")}
	s.addShell()
	s.prepare("echo port " + s.port + " >>etc/cellserver.conf")
	return s
}

func (i *imageRoot) addShell() {
	i.prepare("mkdir -p bin; cp " + realredis.Tool(i.t, "busybox") + " bin; for name in sh grep chown mkdir; do ln -sf busybox bin/$name; done")
	if err := i.command("/bin/sh", "-c", ":").Run(); err != nil {
		realredis.Missing(i.t, "busybox must be static: ", err)
	}
	// Debian's shell runs its tools through /proc.
	i.prepare("mkdir -p proc/self; ln -sf /bin/busybox proc/self/exe")
}

// entry returns the entry point with a container's command.
func (s *service) entry(words ...string) *exec.Cmd {
	return s.command(append(jsonWords(s.t, s.line(`ENTRYPOINT (.*)`)), words...)...)
}

func (s *service) health() *exec.Cmd {
	return s.command(jsonWords(s.t, s.line(`HEALTHCHECK .* CMD (.*)`))...)
}

// up starts a server, and checks that the image's health check passes once it is ready.
func (s *service) up(server *exec.Cmd) {
	s.t.Helper()
	log, err := os.Create(s.logFile)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	s.server, server.Stdout, server.Stderr = server, log, log
	if err := server.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		if s.t.Failed() {
			s.t.Log(harness.ReadText(s.t, s.logFile))
		}
	})
	s.awaitLog("Ready to accept connections", 1)
	s.want(s.health(), 0, "PONG")
}

func (s *service) awaitLog(text string, times int) {
	s.t.Helper()
	harness.WaitFor(s.t, "the log says "+text, func() bool { return strings.Count(harness.ReadText(s.t, s.logFile), text) >= times })
}

// stop signals only the first process, as docker stop does.
func (s *service) stop() {
	s.t.Helper()
	_ = s.server.Process.Signal(syscall.SIGTERM)
	s.awaitLog("bye bye", 1)
	if err := s.server.Wait(); err != nil {
		s.t.Error(err)
	}
	s.want(s.health(), 1, "not well")
}

func (s *service) want(command *exec.Cmd, code int, text string) string {
	s.t.Helper()
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
		s.t.Fatalf("%q: %v: %s\nwant exit code %d and %q", command.Args, err, out, code, text)
	}
	return string(out)
}

func (s *service) client(password string) *redis.Client {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + s.port, Password: password})
	s.t.Cleanup(func() { client.Close() })
	return client
}

func TestImageTakesRedisCommands(t *testing.T) {
	t.Parallel()
	const all, loopback = "* -::*", "127.0.0.1"
	s := newService(t)
	own := "port " + s.port + "\nrequirepass own\nloadmodule /m/libredis_cell.so\n"
	s.addFile("/my/redis.conf", own)
	s.addFile("/my/bound", own+"bind 127.0.0.1\n")
	s.env = append(s.env, "PASSWORD=a b")
	for _, row := range []struct {
		server         *exec.Cmd
		password, bind string
	}{
		{s.entry(), "", all},
		{s.entry("redis-server"), "", all},
		{s.entry("valkey-server"), "", all},
		{s.entry("redis-server", "--loadmodule", "/m/libredis_cell.so"), "", all},
		{s.entry("/usr/local/bin/redis-server", "--requirepass", "x.conf"), "x.conf", all},
		{s.entry("docker-entrypoint.sh", "--requirepass x", "--save 60 1"), "x", all},
		{s.entry("--bind", loopback), "", loopback},
		{s.entry("/etc/cellserver.conf"), "", all},
		{s.entry("/my/redis.conf", "--requirepass", "x"), "x", all},
		{s.entry("/my/redis.conf", "--requirepass", ""), "", all},
		{s.entry("redis-server", "/my/redis.conf"), "own", all},
		{s.entry("redis-server", "/my/bound"), "own", loopback},
		{s.entry("-"), "own", all},
		{s.entry("--requirepass", "x", "-"), "x", all},
		{s.entry("-", "--requirepass", "x"), "x", loopback},
		{s.entry("redis-server", "-"), "own", loopback},
		{s.entry("sh", "-c", `redis-server --requirepass "$PASSWORD"`), "a b", all},
		{s.command("/usr/local/bin/redis-server", "--requirepass", "x"), "x", all},
		{s.command("/cellserver", "/my/redis.conf"), "own", "127.0.0.1 -::1"},
	} {
		row.server.Stdin = strings.NewReader(own + "bind 127.0.0.1\n")
		s.up(row.server)
		got, err := s.client(row.password).ConfigGet(t.Context(), "*").Result()
		if got["requirepass"] != row.password || got["bind"] != row.bind || got["protected-mode"] != "yes" {
			t.Errorf("%q: requirepass %q, bind %q, protected-mode %q, %v", row.server.Args, got["requirepass"], got["bind"], got["protected-mode"], err)
		}
		s.stop()
	}
	s.want(s.entry("--version"), 0, "Redis server v=")
	s.want(s.entry("redis-server", "-v"), 0, "Redis server v=")
	s.want(s.entry("cellserver", "check", "dump.rdb"), 0, "dump.rdb")
	s.want(s.entry("-p", s.port), 1, "write --port")
	s.want(s.entry("bash", "-c", "redis-server"), 1, "this image runs")
	s.want(s.entry("/missing.conf"), 1, "can't open config file")
}

func TestImageAppliesTheEnvironment(t *testing.T) {
	t.Parallel()
	s := newService(t)
	kubernetes := append(s.env, "REDIS_PORT=tcp://10.0.0.1:6379", "REDIS_SERVICE_HOST=10.0.0.1")
	for variable, command := range map[string][]string{
		"VALKEY_EXTRA_FLAGS=--requirepass x":           {"valkey-server", "--requirepass", "y"},
		"REDIS_PASSWORD=x":                             {},
		"REDIS_ARGS=--requirepass x --user app on":     {"sh", "-c", "redis-server $REDIS_ARGS"},
		"REDIS_EXTRA_FLAGS=--requirepass x --save 9 9": {},
	} {
		s.env = append(slices.Clone(kubernetes), variable)
		s.up(s.entry(command...))
		if got, err := s.client("x").ConfigGet(t.Context(), "requirepass").Result(); got["requirepass"] != "x" {
			t.Errorf("with %s, the server has %q, %v", variable, got, err)
		}
		s.stop()
	}
	s.env = append(kubernetes, "REDIS_ARGS=--loadmodule /m/rejson.so")
	s.want(s.entry(), 1, "the environment variable REDIS_ARGS")
}

func TestLinkOutsideTheImageListensOnLoopback(t *testing.T) {
	t.Parallel()
	s := newService(t)
	server := s.command("/usr/local/bin/redis-server", "--port", s.port)
	server.Env = []string{}
	s.up(server)
	if got := s.client("").ConfigGet(t.Context(), "bind").Val()["bind"]; got != "127.0.0.1 -::1" {
		t.Errorf("bind %q", got)
	}
}

func TestImageHealthCheckFindsTheServer(t *testing.T) {
	t.Parallel()
	s := newService(t)
	files, port := harness.MakeCertificatesFor(t, "redis", net.IPv4(127, 0, 0, 9)), testenv.FreePort(t)
	s.addFile("/tls/crt", harness.ReadText(t, files.Certificate))
	s.addFile("/tls/key", harness.ReadText(t, files.Key))
	for _, options := range []string{
		fmt.Sprint("--requirepass x --port ", port),
		"--user default off",
		"--port 0 --unixsocket redis.sock",
		fmt.Sprint("--port 0 --tls-cert-file /tls/crt --tls-key-file /tls/key --tls-auth-clients no --tls-port ", port),
	} {
		s.up(s.entry(strings.Fields(options)...))
		s.stop()
	}
}

const userLine = `add the line user: "999:999"`

// TestImageReplacesRedis follows the manual, on a volume that Redis has written.
func TestImageReplacesRedis(t *testing.T) {
	t.Parallel()
	s := newService(t)
	old := realredis.Start(t, "--dir", filepath.Join(s.root, s.data), "--appendonly", "yes")
	client := redis.NewClient(&redis.Options{Addr: old.Address, MaxRetries: -1})
	defer client.Close()
	client.Set(t.Context(), "k", "kept", 0)
	client.ShutdownSave(t.Context())
	<-old.Ended
	s.prepare("chown -R 999:999 data; chmod 755 data; chmod -R go= data/*")

	page := strings.ReplaceAll(harness.ReadText(t, "../../docs/operate/server.md"), "${PASSWORD}", "x")
	command := strings.Fields(submatch(t, `\+ +command: (.*)`, page))
	s.addFile("/run/secrets/"+submatch(t, `\+ +secrets: \[(\w+)\]`, page), "x")
	check := "redis-cli -p " + s.port + submatch(t, `test: redis-cli(.*)`, page)
	s.want(s.entry(command...), 1, userLine)

	if _, err := fmt.Sscan(submatch(t, `\+ +user: "(\d+):`, page), &s.user); err != nil {
		t.Fatal(err)
	}
	s.prepare("rm -f dev/shm/*") // it is a new container
	s.up(s.entry(command...))
	s.want(s.command("/bin/sh", "-c", check), 1, "")
	s.env = append(s.env, submatch(t, `\+ +environment: \{(\w+): "x"`, page)+"=x")
	s.want(s.command("/bin/sh", "-c", check), 0, "PONG")
	s.want(s.entry("redis-cli", "-p", s.port, "--raw", "incr", "ping"), 0, "1\n")
	s.want(s.entry("valkey-cli", "-p", s.port, "--raw", "incr", "ping"), 0, "2\n")
	if got, err := s.client("x").Get(t.Context(), "k").Result(); got != "kept" {
		t.Error(got, err)
	}
	s.stop()
	s.want(s.command("/bin/sh", "-c", check), 1, "Connection refused")
}

func TestImageNamesTheLineToAdd(t *testing.T) {
	t.Parallel()
	s := newService(t)
	usual := s.user
	s.user = 999 // a new volume suits any user
	s.up(s.entry())
	s.awaitLog("Add --requirepass PASSWORD", 1)
	s.stop()

	s.user = usual
	refuses := func(text string, command ...string) (last string) {
		t.Helper()
		last = submatch(t, `(?m)^cellserver: (.*)`, s.want(s.entry(command...), 1, text))
		if !strings.Contains(last, text) {
			t.Fatalf("%q ends with %s", command, last)
		}
		return last
	}
	s.prepare("rm dev/shm/*; install -m 600 -o 999 -g 999 etc/cellserver.conf my.conf; chown 999:999 data; chmod 755 data")
	refuses(userLine)
	refuses(userLine, "/my.conf")
	refuses(userLine, "--aclfile", "/my.conf")
	s.prepare("chmod 644 data/dump.rdb")
	refuses(userLine) // since the AOF may be newer
	s.prepare("rm -r data/appendonlydir")
	refuses(userLine, "--appendonly", "yes")
	refuses(userLine, "--cluster-enabled", "yes")

	s.up(s.entry())
	s.awaitLog(userLine, 1)
	s.want(s.entry("redis-cli", "-p", s.port, "info", "persistence"), 0, "rdb_last_bgsave_status:err")
	if s.client("").Save(t.Context()).Err() == nil {
		t.Error("SAVE succeeds")
	}
	s.awaitLog(userLine, 2)
	s.client("").Do(t.Context(), "CONFIG", "SET", "appendonly", "no", "save", "")
	s.stop()

	// Under sh -c, Redis's image runs the server as root.
	s.prepare("chown 0:0 data/dump.rdb; chmod 600 data/dump.rdb")
	arguments := submatch(t, `SERVICE (.*?)\)`, refuses("--user 0 --cap-add CHOWN --cap-add DAC_OVERRIDE --entrypoint chown"))
	s.user = 0
	s.want(s.command(strings.Fields("/bin/chown "+arguments)...), 0, "")
	s.user = usual
	s.up(s.entry())
	s.stop()
	if strings.Contains(harness.ReadText(t, s.logFile), "permission") {
		t.Error("the server still complains")
	}
}
