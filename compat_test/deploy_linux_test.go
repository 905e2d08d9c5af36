package compat_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/server"
)

// mostExposure is what systemd-analyze may find the unit's exposure to be, in tenths: "OK" ends at 50, and network access alone is 11.
const mostExposure = "15"

// TestSystemdUnit: systemd finds no fault in the unit, and little that a server taken over could do.
func TestSystemdUnit(t *testing.T) {
	t.Parallel()
	analyze := realredis.Tool(t, "systemd-analyze")
	unit := filepath.Join(t.TempDir(), "cellserver.service")
	installed := strings.ReplaceAll(deployed(t, "cellserver.service"), "/usr/local/bin/cellserver", binary(t, false))
	if err := os.WriteFile(unit, []byte(installed), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, arguments := range [][]string{
		{"verify", unit},
		{"security", "--offline=yes", "--threshold=" + mostExposure, "--no-pager", unit},
	} {
		if out, err := exec.Command(analyze, arguments...).CombinedOutput(); err != nil || arguments[0] == "verify" && len(out) > 0 {
			t.Errorf("%s: %v\n%s", arguments[0], err, out)
		}
	}
}

// TestKubernetesConfiguration: with the files of the manifest the first pod is a master, the second one its replica, both need the
// password, and the probes ask for what there is.
func TestKubernetesConfiguration(t *testing.T) {
	t.Parallel()
	manifest := deployed(t, "kubernetes.yaml")
	folder := t.TempDir()
	files := map[string]string{"password.conf": "requirepass x\nmasterauth x\n"}
	_, data, _ := strings.Cut(manifest, "\ndata:\n")
	data, _, _ = strings.Cut(data, "\n---\n")
	for _, file := range regexp.MustCompile(`(?m)^  (\S+): \|\n((?:    .*\n?)+)`).FindAllStringSubmatch(data, -1) {
		files[file[1]] = strings.NewReplacer("    ", "", "dir /data\n", "dir "+t.TempDir()+"\n").Replace(file[2])
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	probes := regexp.MustCompile(`path: (/\w+)\n`).FindAllStringSubmatch(manifest, -1)
	if len(files) != 4 || len(probes) != 2 {
		t.Fatalf("the manifest has other parts than expected: %v, %v", files, probes)
	}
	pod := func(number int, more ...string) *process {
		port, metrics := testenv.FreePort(t), fmt.Sprint(testenv.FreePort(t))
		path := filepath.Join(folder, fmt.Sprintf("cellserver-%d.conf", number))
		p := launch(t, false, port, append([]string{path, "--port", fmt.Sprint(port), "--metrics-port", metrics, "--dir", t.TempDir()}, more...))
		for _, probe := range probes {
			isFine(t, "http://127.0.0.1:"+metrics+probe[1])
		}
		return p
	}
	master := pod(0)
	_, port, _ := strings.Cut(master.address, ":")
	if !strings.Contains(files["cellserver-1.conf"], "replicaof cellserver-0.cellserver-pods 6379\n") {
		t.Error("the second pod does not follow the first")
	}
	replica := pod(1, "--replicaof", "127.0.0.1", port)
	for _, p := range []*process{master, replica} {
		conn := p.dial()
		fmt.Fprint(conn, encode("PING"))
		answer := make([]byte, 100)
		if n, err := conn.Read(answer); err != nil || !strings.HasPrefix(string(answer[:n]), "-NOAUTH ") {
			t.Errorf("without the password: %q, %v", answer[:n], err)
		}
	}
}

// TestVersionIsTheSame: whoever changes the version is told where else it stands.
func TestVersionIsTheSame(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"compose-cluster.yaml": "image: cellserver:" + server.Version + "\n", "kubernetes.yaml": "image: cellserver:" + server.Version + "\n", "compose.yaml": "image: cellserver:" + server.Version + "\n",
		"../CHANGELOG.md": "\n## " + server.Version + "\n",
	} {
		if !strings.Contains(deployed(t, name), line) {
			t.Errorf("%s has no %q", name, line)
		}
	}
}

// isFine waits until a page answers with 200.
func isFine(t *testing.T, url string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		answer, err := http.Get(url)
		if err == nil {
			answer.Body.Close()
			if answer.StatusCode == http.StatusOK {
				return
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %v, %v", url, answer, err)
		}
	}
}

// deployed returns a file of deploy/.
func deployed(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("..", "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
