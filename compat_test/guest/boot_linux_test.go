package guest_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// initScript is the guest's first process. It gives loopback the packets of Ethernet, and TCP the memory
// of a large machine. The server is on the disk, so that its code counts against its container.
const initScript = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /proc /sys /dev /tmp /data
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir /dev/shm
mount -t cgroup2 cgroup /sys/fs/cgroup
echo +memory +cpu >/sys/fs/cgroup/cgroup.subtree_control
mkdir /sys/fs/cgroup/clients # or each of their threads would get as much time as a container
echo $$ >/sys/fs/cgroup/clients/cgroup.procs
until [ -e /dev/nvme0n1 ]; do sleep 1; done
mount -t ext4 /dev/nvme0n1 /data
ip link set lo mtu 1500 up
echo 600000 650000 700000 >/proc/sys/net/ipv4/tcp_mem
ulimit -n 65536
ln -s /data/cellserver /cellserver
ln -s /data/cellserver /bin/redis-server
for n in 0 1 2; do echo "127.0.0.1$n cellserver-$n.cellserver-pods.default.svc"; done >/etc/hosts
CELLSERVER_IN_GUEST=1 /test -test.v -test.timeout 44m -test.run '%s' && echo '%s'
dmesg | grep -E " (anon|file|kernel|sock) [0-9]" # what a killed container had
poweroff -f
`

const (
	passed   = "the guest has passed"
	password = "secret"
)

// chartValues are those of each setup but the image's.
var chartValues = map[setup]string{
	single:     "single=true",
	singleTLS:  "single=true,tls.enabled=true,tls.existingSecret=tls",
	cluster:    "single=false",
	clusterTLS: "tls.enabled=true,tls.existingSecret=tls",
}

// runInGuest runs the calling test in a new guest that has only BusyBox.
func runInGuest(t *testing.T, kernel string) {
	folder := t.TempDir()
	write := func(name string, content []byte) { writeFile(t, filepath.Join(folder, name), content) }
	self, err := os.Executable()
	check(t, err)
	certificates := harness.MakeCertificates(t)
	for name, source := range map[string]string{
		"disk/cellserver":          harness.StaticBinary(t, "cellserver"),
		"root/test":                self,
		"root/bin/busybox":         realredis.Tool(t, "busybox"),
		"root/etc/cellserver.conf": "../../cellserver.conf",
		"root/etc/durable.conf":    "../../deploy/durable.conf",
		"root/etc/policies.conf":   "../../deploy/policies.conf",
		"root/etc/tls/ca.crt":      certificates.Authority,
		"root/etc/tls/tls.crt":     certificates.Certificate,
		"root/etc/tls/tls.key":     certificates.Key,
	} {
		write(name, []byte(readFile(t, source)))
	}
	for _, user := range []string{"default", "app", "cellgate", "node", "support", "sync"} {
		write("root/etc/passwords/"+user, []byte(password))
	}
	for name, values := range chartValues {
		helm := testenv.Command(realredis.Tool(t, "helm"), "template", "cellserver", "../../deploy/chart", "--set", values)
		helm.Env, helm.Stderr = []string{"HOME=" + folder}, t.Output()
		manifest, err := helm.Output()
		check(t, err)
		write("root/charts/"+string(name), manifest)
	}
	write("root/init", fmt.Appendf(nil, initScript, "^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", passed))
	check(t, testenv.RunIn(folder, realredis.Tool(t, "mke2fs"), "-q", "-t", "ext4", "-d", "disk", "disk.img", "6G"))

	cores := "1"
	if strings.Contains(t.Name(), "/flood-") { // three full nodes would not finish on one
		cores = "2"
	}
	boot(t, kernel, folder+"/root", folder+"/disk.img", "-smp", cores, "-m", "4G")
}

// boot starts a guest whose first process is the file init in a folder, and requires that the calling test passes there.
// The guest's writes to the disk end with it.
func boot(t *testing.T, kernel, folder, disk string, options ...string) {
	initrd := t.TempDir() + "/initrd"
	check(t, testenv.RunIn(folder, "sh", "-c", `find . | busybox cpio -o -H newc >"$0"`, initrd))
	ctx, cancel := context.WithTimeout(t.Context(), 55*time.Minute)
	defer cancel()
	qemu := testenv.CommandContext(ctx, realredis.Tool(t, "qemu-system-x86_64"), append(options,
		"-accel", "tcg", "-cpu", "qemu64", "-nic", "none", "-no-reboot",
		"-display", "none", "-vga", "none", "-serial", "stdio", "-kernel", kernel, "-initrd", initrd,
		"-append", "console=ttyS0 quiet panic=-1 mitigations=off tsc=reliable norandmaps", // qemu reuses code only at the same address
		"-drive", "file="+disk+",format=raw,if=none,id=disk,cache=unsafe,snapshot=on", "-device", "nvme,drive=disk,serial=1")...)
	var console bytes.Buffer
	qemu.Stdout = io.MultiWriter(&console, t.Output())
	qemu.Stderr = qemu.Stdout
	check(t, qemu.Run())
	if text := console.String(); !strings.Contains(text, passed) || !strings.Contains(text, "PASS: "+t.Name()) {
		t.Error("the case has failed in the guest")
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	check(t, err)
	return string(content)
}

// writeFile also makes the file's folder. Any file may be run.
func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, content, 0o755))
}
