package guest_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/oldrelease"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// debianInit adds the test's files to the disk, and hands over to systemd.
const debianInit = `#!/busybox sh
/busybox mount -t devtmpfs dev /dev
until [ -e /dev/nvme0n1 ]; do /busybox sleep 1; done
/busybox mkdir /disk
/busybox mount -t ext4 -o noatime /dev/nvme0n1 /disk
/busybox cp -a /files/* /disk
/busybox ln -s ../test.service /disk/etc/systemd/system/multi-user.target.wants
exec /busybox switch_root /disk /sbin/init
`

const testUnit = `[Unit]
After=dbus.service
[Service]
User=root
Environment=CELLSERVER_IN_GUEST=1
WorkingDirectory=/srv/clone/compat_test/guest
ExecStart=sh -c "/srv/test -test.v -test.timeout 54m -test.run '%s' && echo '%s'; poweroff -ff"
StandardOutput=tty
TasksMax=infinity
`

// oldClone has the files of the last release.
const oldClone = "/srv/old"

// onDebian runs a test's steps in a new guest, whose shell is in a clone of the repository. The clone's folder prebuilt has
// the programs. Steps that the flag -run leaves out on the host are left out there too.
func onDebian(t *testing.T, steps func(harness.Shell)) {
	if isInGuest() {
		steps(harness.Shell{T: t, Environment: os.Environ()})
		return
	}
	debian := os.Getenv("CELLSERVER_DEBIAN")
	if debian == "" {
		t.Skip("needs a qemu guest: .ci/run full guest_" + strings.ToLower(strings.TrimPrefix(t.Name(), "Test")))
	}
	folder := t.TempDir()
	files := folder + "/files"
	self, err := os.Executable()
	check(t, err)
	for path, source := range map[string]string{
		folder + "/busybox":                       realredis.Tool(t, "busybox"),
		files + "/srv/test":                       self,
		files + "/srv/clone/prebuilt/cellserver":  harness.StaticBinary(t, "cellserver"),
		files + "/srv/clone/prebuilt/cellgate":    harness.StaticBinary(t, "cellgate"),
		files + oldClone + "/prebuilt/cellserver": oldrelease.Server(t, oldrelease.Last),
		files + oldClone + "/prebuilt/cellgate":   oldrelease.Build(t, oldrelease.Last, "cellgate", "./cmd/cellgate"),
	} {
		writeFile(t, path, []byte(readFile(t, source)))
	}
	const copyShipped = `cp -r --parents Dockerfile .dockerignore go.mod go.sum cellserver.conf deploy "$@"`
	check(t, testenv.RunIn("../..", "sh", "-c", copyShipped, "sh", "docs", "compat_test/guest/testdata", files+"/srv/clone"))
	check(t, testenv.RunIn(oldrelease.Source(t, oldrelease.Last), "sh", "-c", copyShipped, "sh", files+oldClone))

	_, chosenSteps, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	writeFile(t, files+"/etc/systemd/system/test.service", fmt.Appendf(nil, testUnit, t.Name()+"/"+chosenSteps, passed))
	// Go programs take many very short sleeps, and each interrupt is costly in the emulator.
	writeFile(t, files+"/etc/systemd/system.conf.d/slack.conf", []byte("[Manager]\nTimerSlackNSec=4ms\n"))
	writeFile(t, folder+"/init", []byte(debianInit))
	check(t, os.Mkdir(folder+"/dev", 0o755))
	// No day or month ends during a test.
	boot(t, debian+"/vmlinuz", folder, debian+"/root.img", "-smp", "2", "-m", "6G", "-rtc", "base=2030-01-15T12:00:00")
}

// step runs a part of a test. A failure shows what a script prints, and ends the test, since each step builds on the last.
func step(s harness.Shell, name, diagnosis string, run func(harness.Shell)) {
	s.T.Helper()
	hasPassed := s.T.Run(name, func(t *testing.T) {
		began := time.Now()
		run(harness.Shell{T: t, Environment: s.Environment})
		t.Logf("%s took %.0f s", t.Name(), time.Since(began).Seconds())
	})
	if !hasPassed {
		out, _ := s.Try("set +e; exec 2>&1; " + diagnosis) // whatever it can find out
		s.T.Fatal(out)
	}
}

// await repeats a script until it succeeds.
func await(s harness.Shell, script string) {
	s.T.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		_, err := s.Try(script)
		if err == nil {
			return
		}
		if time.Since(began) > patience {
			s.T.Fatal(err)
		}
	}
}

// hasMaxmemory returns a script that succeeds if the server behind a redis-cli command has so many MiB for its data.
func hasMaxmemory(cli string, mib int) string {
	return fmt.Sprintf("%s INFO memory | grep ^maxmemory_human:%d.00M", cli, mib)
}

// inManual returns a block of commands, counted from 0, under a heading of a page.
func inManual(t *testing.T, page, heading string, block int) string {
	t.Helper()
	return harness.IndentedBlock(t, harness.DocSection(t, page, heading), block)
}

// inHeader returns a block of commands, counted from 0, in the comment at the top of a shipped file.
func inHeader(t *testing.T, file string, block int) string {
	t.Helper()
	header := regexp.MustCompile(`^(#.*\n)+`).FindString(readFile(t, "../../"+file))
	return harness.IndentedBlock(t, regexp.MustCompile(`(?m)^# ?`).ReplaceAllString(header, ""), block)
}
