package compat_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/cellserver/cellserver/internal/realredis"
	"github.com/cellserver/cellserver/internal/testenv"
	"github.com/cellserver/cellserver/server"
)

// mostExposure is what systemd-analyze may find the unit's exposure to be, in tenths: "OK" ends at 50, and network access alone is 11.
const mostExposure = "15"

// TestSystemdUnit: systemd finds no fault in the unit, and little that a server taken over could do.
func TestSystemdUnit(t *testing.T) {
	testenv.SkipUnlessAll(t)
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
		if out, err := testenv.Command(analyze, arguments...).CombinedOutput(); err != nil || arguments[0] == "verify" && len(out) > 0 {
			t.Errorf("%s: %v\n%s", arguments[0], err, out)
		}
	}
}

// A manifest is a Kubernetes file of deploy/, with its ConfigMap and Secret written to a directory.
type manifest struct {
	text      string
	configDir string
}

func readManifest(t *testing.T, name string) manifest {
	t.Helper()
	m := manifest{deployed(t, name), t.TempDir()}
	writeText(t, filepath.Join(m.configDir, "password.conf"), passwordLines)
	_, data, _ := strings.Cut(m.text, "\ndata:\n")
	data, _, _ = strings.Cut(data, "\n---\n")
	local := strings.NewReplacer("    ", "", "dir /data\n", "dir "+t.TempDir()+"\n", "* -::*", "127.0.0.1")
	for _, file := range regexp.MustCompile(`(?m)^  (\S+): \|\n((?:    .*\n?)+)`).FindAllStringSubmatch(data, -1) {
		writeText(t, filepath.Join(m.configDir, file[1]), local.Replace(file[2]))
	}
	return m
}

// probe waits until a pod passes its probes, and checks that it needs the password.
func (m manifest) probe(t *testing.T, pod *managedNode) {
	t.Helper()
	probes := regexp.MustCompile(`path: (/\w+)\n`).FindAllStringSubmatch(m.text, -1)
	if len(probes) != 2 {
		t.Fatalf("want two probes, got %v", probes)
	}
	for _, probe := range probes {
		isFine(t, pod.httpURL+probe[1])
	}
	if err := goRedis(t, pod.process, nil).Ping(t.Context()).Err(); !redis.HasErrorPrefix(err, "NOAUTH") {
		t.Errorf("without the password: %v", err)
	}
}

// commands returns the containers' commands that are written one word a line.
func (m manifest) commands() (commands [][]string) {
	for _, list := range regexp.MustCompile(`command:\n((?: +- .*\n)+)`).FindAllStringSubmatch(m.text, -1) {
		commands = append(commands, strings.Fields(strings.ReplaceAll(list[1], " - ", "")))
	}
	return commands
}

// restartWithoutSnapshot stops all pods and starts them again, so that only an AOF has their keys.
func (m manifest) restartWithoutSnapshot(t *testing.T, pods []*managedNode) {
	t.Helper()
	for _, pod := range pods {
		_, _ = pod.try("SHUTDOWN", "NOSAVE", "NOW") // closes the connection without a reply
		pod.endsAfter("SHUTDOWN")
	}
	for _, pod := range pods {
		pod.start()
	}
	for _, pod := range pods {
		m.probe(t, pod)
	}
}

// TestKubernetesConfiguration: with the files of the manifest the first pod is a master and the
// second its replica. Both pass their probes and keep their keys without a snapshot.
func TestKubernetesConfiguration(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	m, f := readManifest(t, "kubernetes.yaml"), newFleet(t)
	if !strings.Contains(m.text, "replicaof cellserver-0.cellserver-pods 6379\n") {
		t.Error("the second pod does not follow the first")
	}
	master := f.add(t.TempDir(), filepath.Join(m.configDir, "cellserver-0.conf"))
	replica := f.add(t.TempDir(), filepath.Join(m.configDir, "cellserver-1.conf"),
		"--replicaof", "127.0.0.1", fmt.Sprint(master.port))
	m.probe(t, master)
	m.probe(t, replica)
	f.spend()
	m.restartWithoutSnapshot(t, f.nodes)
	f.wantExact()
}

// TestKubernetesCluster runs the pods and the Job of the manifest, with loopback addresses in place
// of DNS names, through a rolling update and a full stop.
func TestKubernetesCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	m, f := readManifest(t, "kubernetes-cluster.yaml"), newFleet(t)
	commands := m.commands()
	if len(commands) != 2 {
		t.Fatalf("want the commands of the pods and the Job, got %q", commands)
	}
	set := regexp.MustCompile(`name: (\S+)\nspec:\n  replicas: (\d+)\n  serviceName: (\S+)`).FindStringSubmatch(m.text)
	if set == nil {
		t.Fatal("no StatefulSet")
	}
	name, replicas, service := set[1], set[2], set[3]
	arguments := strings.NewReplacer(
		"/etc/cellserver", m.configDir,
		"$(POD_IP)", "127.0.0.1",
		"$(POD_NAME)."+service+".$(POD_NAMESPACE).svc", "localhost",
	).Replace(strings.Join(commands[0][1:], "\n"))
	job := commands[1]
	for i, address := range job[2:] {
		if want := fmt.Sprintf("%s-%d.%s:6379", name, i, service); address != want {
			t.Fatalf("the Job names %s, want %s", address, want)
		}
		pod := f.add(t.TempDir(), strings.Split(arguments, "\n")...)
		m.probe(t, pod)
		job[2+i] = fmt.Sprint("localhost:", pod.port)
	}
	if fmt.Sprint(len(f.nodes)) != replicas {
		t.Fatalf("the Job names %d of %s pods", len(f.nodes), replicas)
	}
	for range 2 { // the second run finds a cluster
		f.run(`unset REDISCLI_AUTH; cd "$DIR"; `+strings.Join(job, " "), "DIR="+m.configDir)
		f.awaitRoles(3, 3)
		f.spend()
	}
	f.rollingRestart()
	f.awaitRoles(3, 3)
	f.spend()
	m.restartWithoutSnapshot(t, f.nodes)
	f.awaitRoles(3, 3)
	f.wantExact()
}

// TestVersionIsTheSame: whoever changes the version is told where else it stands.
func TestVersionIsTheSame(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"compose-cluster.yaml": "image: cellserver:" + server.Version + "\n", "kubernetes.yaml": "image: cellserver:" + server.Version + "\n", "compose.yaml": "image: cellserver:" + server.Version + "\n",
		"kubernetes-cluster.yaml":  "image: cellserver:" + server.Version + "\n",
		"compose-cellgate.yaml":    "image: cellserver:" + server.Version + "\n",
		"kubernetes-cellgate.yaml": "image: cellgate:" + server.Version + "\n",
		"../CHANGELOG.md":          "\n## " + server.Version + "\n",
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
