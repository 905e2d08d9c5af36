package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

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
