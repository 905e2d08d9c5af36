package deploy_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// An imageRoot is a folder with what the Dockerfile's image has. A builder is not needed for that.
type imageRoot struct {
	t          *testing.T
	lastStage  string // of the Dockerfile
	root, data string
	user       uint32
	env        []string
}

func newImage(t *testing.T) *imageRoot {
	t.Helper()
	if os.Getuid() != 0 {
		realredis.Missing(t, "only root may change the root folder")
	}
	content, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	i := &imageRoot{t: t}
	i.lastStage = submatch(t, `(?s)\nFROM busybox:\S+\n(.*)`, string(content))
	i.env = strings.Fields(i.line(`ENV (.*)`))
	if i.root, err = os.MkdirTemp("", "image"); err != nil { // t.TempDir's parent is closed to others
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(i.root) })
	if _, err := fmt.Sscan(i.line(`USER (\d+):\d+`), &i.user); err != nil {
		t.Fatal(err)
	}
	// The image has no C library, so the binary is the static one.
	copyFile(t, harness.StaticBinary(t, "cellserver"), filepath.Join(i.root, i.line(`COPY --from=build /out/cellserver (.*)`)))
	copyFile(t, "../../cellserver.conf", filepath.Join(i.root, i.line(`COPY --from=build /src/cellserver.conf (.*)`)))
	copyFile(t, "../../deploy/durable.conf", filepath.Join(i.root, i.line(`COPY --from=build /src/deploy/durable.conf (.*)`)))
	i.data = i.line(`WORKDIR (.*)`)
	out := t.TempDir()
	for _, step := range regexp.MustCompile(`(?m)^RUN ((?:mkdir|for) .*)$`).FindAllStringSubmatch(string(content), -1) {
		i.prepare(strings.ReplaceAll(step[1], " /out/", " "+out+"/"))
	}
	for _, folder := range []string{"links", "volume"} {
		i.prepare(fmt.Sprintf("mkdir -p .%s; cp -a %s/%s/* .%[1]s", i.line(`COPY .* /out/`+folder+` (.*)`), out, folder))
	}
	i.prepare("mkdir -p -m 1777 dev/shm") // which a container engine mounts
	i.addVolume(i.data)
	if err := os.Chmod(i.root, 0o755); err != nil {
		t.Fatal(err)
	}
	return i
}

// prepare runs a line of the host's shell in the image's folder.
func (i *imageRoot) prepare(line string) {
	i.t.Helper()
	if err := testenv.RunIn(i.root, "sh", "-ec", line); err != nil {
		i.t.Fatal(err)
	}
}

// line returns the group of a pattern that matches a line of the Dockerfile.
func (i *imageRoot) line(pattern string) string {
	return submatch(i.t, `(?m)^`+pattern+`$`, i.lastStage)
}

func submatch(t *testing.T, pattern, text string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("nothing matches %s", pattern)
	}
	return found[1]
}

// addVolume makes a folder that the image's user may write to.
func (i *imageRoot) addVolume(path string) {
	if err := os.MkdirAll(filepath.Join(i.root, path), 0o755); err != nil {
		i.t.Fatal(err)
	}
	if err := os.Chown(filepath.Join(i.root, path), int(i.user), int(i.user)); err != nil {
		i.t.Fatal(err)
	}
}

func (i *imageRoot) addFile(path, content string) {
	i.addVolume(filepath.Dir(path))
	if err := os.WriteFile(filepath.Join(i.root, path), []byte(content), 0o644); err != nil {
		i.t.Fatal(err)
	}
}

// command returns what runs inside the image, as its user.
func (i *imageRoot) command(words ...string) *exec.Cmd {
	run := testenv.Command(words[0], words[1:]...)
	run.Dir, run.Env = i.data, append([]string{}, i.env...)
	run.SysProcAttr.Chroot, run.SysProcAttr.Credential = i.root, &syscall.Credential{Uid: i.user, Gid: i.user}
	return run
}

func jsonWords(t *testing.T, list string) (words []string) {
	t.Helper()
	if err := json.Unmarshal([]byte(list), &words); err != nil {
		t.Fatal(err)
	}
	return words
}

// TestShippedFilesBoundMemory starts the server as each deployment file does, in a control group of
// 256 MiB. The default of maxmemory has to apply.
func TestShippedFilesBoundMemory(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	pod := func(i *imageRoot, values string) []string {
		c := renderChart(i.t, "--set="+values, "--set-file=policies=../../deploy/policies.conf")
		for name, content := range c.find("ConfigMap", "cellserver").Data {
			// The other pods do not exist, and are not to be looked for.
			i.addFile("/etc/cellserver/"+name, regexp.MustCompile(`(?m)^cluster-nodes .*$`).ReplaceAllString(content, ""))
		}
		i.addFile("/etc/passwords/default", "x")
		return append(c.command(c.server(), "cellserver-0"), "--metrics-port", "0")
	}
	for name, words := range map[string]func(i *imageRoot) []string{
		"compose": func(i *imageRoot) []string { return composeWords(i, "compose.yaml", "x") },
		"compose cluster": func(i *imageRoot) []string {
			return append(composeWords(i, "compose-cluster.yaml", "x"), "--cluster-nodes", "")
		},
		"chart":        func(i *imageRoot) []string { return pod(i, "single=false") },
		"chart single": func(i *imageRoot) []string { return pod(i, "single=true") },
		"systemd":      func(i *imageRoot) []string { return append(unitWords(i), "--requirepass", "x") },
	} {
		t.Run(name, func(t *testing.T) {
			i := newImage(t)
			i.addFile("/proc/meminfo", "MemTotal: 8000000 kB\n")
			i.addFile("/proc/self/cgroup", "0::/\n")
			i.addFile("/proc/self/mountinfo", "30 24 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")
			i.addFile("/sys/fs/cgroup/memory.max", "268435456\n")
			port := fmt.Sprint(testenv.FreePort(t))
			server := i.command(append(words(i), "--bind", "127.0.0.1", "--port", port, "--standalone-port", "0")...)
			server.Stderr = os.Stderr
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				_ = server.Process.Kill()
				_ = server.Wait()
			})
			client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, Password: "x"})
			defer client.Close()
			var got map[string]string
			harness.WaitFor(t, "the server answers", func() bool {
				got = client.ConfigGet(t.Context(), "*").Val()
				return len(got) > 0
			})
			want := 256 << 20 / 100 * 75
			if got["appendonly"] == "yes" {
				want -= 16 << 20
			}
			if got["maxmemory"] != fmt.Sprint(want) || got["maxmemory-policy"] != "volatile-short" {
				t.Errorf("maxmemory %s with %s, want %d", got["maxmemory"], got["maxmemory-policy"], want)
			}
		})
	}
}

// TestImage runs what the Dockerfile's image runs, as its user.
func TestImage(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	i := newImage(t)
	inside := func(words string, more ...string) *exec.Cmd {
		return i.command(append(jsonWords(t, words), more...)...)
	}
	health := i.line(`HEALTHCHECK .* CMD (.*)`)
	port := fmt.Sprint(testenv.FreePort(t))
	if out, err := inside(health, "--port", port).CombinedOutput(); err == nil {
		t.Errorf("the image is well before it runs: %s", out)
	}
	server := inside(i.line(`ENTRYPOINT (.*)`), "--requirepass", "x", "--port", port)
	var log strings.Builder
	server.Stdout, server.Stderr = &log, &log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	var out []byte
	var err error
	for deadline := time.Now().Add(harness.Patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if out, err = inside(health, "/etc/cellserver.conf", "--port", port).CombinedOutput(); err == nil {
			break
		}
	}
	if err != nil {
		t.Errorf("it is not well: %s", out)
	}
	// An address other than loopback's first shows that it listens for others, too.
	if conn, err := net.Dial("tcp", "127.0.0.2:"+port); err != nil {
		t.Error(err)
	} else {
		fmt.Fprint(conn, harness.Encode("AUTH", "x")+harness.Encode("CL.THROTTLE", "k", "15", "30", "60")+harness.Encode("SHUTDOWN"))
		replies, _ := io.ReadAll(conn)
		if want := "+OK\r\n*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n"; string(replies) != want {
			t.Errorf("%q", replies)
		}
	}
	if err := server.Wait(); err != nil {
		t.Errorf("%v: %s", err, log.String())
	}
	if _, err := os.Stat(filepath.Join(i.root, i.data, "dump.rdb")); err != nil {
		t.Error(err)
	}
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	content, err := os.ReadFile(from)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(to), 0o755)
	}
	if err == nil {
		err = os.WriteFile(to, content, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
}
