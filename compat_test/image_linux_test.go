package compat_test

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

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
)

// TestImage runs what the Dockerfile's image runs, as its user, in a folder that has what the image has. A builder is not needed for that.
func TestImage(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		realredis.Missing(t, "only root may change the root folder")
	}
	content, err := os.ReadFile("../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	_, last, _ := strings.Cut(string(content), "FROM scratch\n")
	line := func(pattern string) string {
		found := regexp.MustCompile(`(?m)^` + pattern + `$`).FindStringSubmatch(last)
		if found == nil {
			t.Fatalf("the Dockerfile has no line %s", pattern)
		}
		return found[1]
	}
	root, err := os.MkdirTemp("", "image") // t.TempDir's parent is closed to others
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	var user uint32
	if _, err := fmt.Sscan(line(`USER (\d+):\d+`), &user); err != nil {
		t.Fatal(err)
	}
	static := binary(t, false) // the image has no C library
	for from, to := range map[string]string{static: line(`COPY --from=build /out/cellserver (.*)`), "../cellserver.conf": line(`COPY --from=build /src/cellserver.conf (.*)`)} {
		copyFile(t, from, filepath.Join(root, to))
	}
	data := line(`WORKDIR (.*)`)
	if err := os.Mkdir(filepath.Join(root, data), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(filepath.Join(root, data), int(user), int(user)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	inside := func(words string, more ...string) *exec.Cmd {
		var command []string
		if err := json.Unmarshal([]byte(words), &command); err != nil {
			t.Fatal(err)
		}
		run := exec.Command(command[0], append(command[1:], more...)...)
		run.Dir, run.Env = data, []string{}
		run.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: &syscall.Credential{Uid: user, Gid: user}}
		return run
	}
	health := line(`HEALTHCHECK .* CMD (.*)`)
	port := fmt.Sprint(testenv.FreePort(t))
	if out, err := inside(health, "--port", port).CombinedOutput(); err == nil {
		t.Errorf("the image is well before it runs: %s", out)
	}
	server := inside(line(`ENTRYPOINT (.*)`), "--requirepass", "x", "--port", port)
	var log strings.Builder
	server.Stdout, server.Stderr = &log, &log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	var out []byte
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if out, err = inside(health, "--port", port).CombinedOutput(); err == nil {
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
		fmt.Fprint(conn, encode("AUTH", "x")+encode("CL.THROTTLE", "k", "15", "30", "60")+encode("SHUTDOWN"))
		replies, _ := io.ReadAll(conn)
		if want := "+OK\r\n*5\r\n:0\r\n:16\r\n:15\r\n:-1\r\n:2\r\n"; string(replies) != want {
			t.Errorf("%q", replies)
		}
	}
	if err := server.Wait(); err != nil {
		t.Errorf("%v: %s", err, log.String())
	}
	if _, err := os.Stat(filepath.Join(root, data, "dump.rdb")); err != nil {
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
