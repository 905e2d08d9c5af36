package kubernetes_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/version"
)

// makeBases gives the names of the base images to local ones, so that the build needs no registry.
// Go and its caches are mounted, and the modules come from that cache.
const makeBases = `
buildah from --name base scratch
root=$(buildah mount base)
mkdir "$root/bin"
mkdir -m 1777 "$root/tmp"
cp "$(command -v busybox)" "$root/bin"
for name in $(busybox --list | grep -vx busybox); do ln -s busybox "$root/bin/$name"; done
buildah commit base "$BUSYBOX"

cp --parents /etc/ssl/certs/ca-certificates.crt /usr/share/common-licenses/GPL-2 "$root"
buildah config --env PATH=/usr/local/go/bin:/bin --env GOPATH=/go --env GOCACHE=/cache \
	--env GOPROXY=file:///go/pkg/mod/cache/download --env GOSUMDB=off base
buildah commit base "$GOLANG"`

const build = `buildah build --pull-never --layers --format docker -v "$(go env GOROOT):/usr/local/go:ro" \
	-v "$(go env GOMODCACHE):/go/pkg/mod" -v "$(go env GOCACHE):/cache" `

// TestImages runs the Dockerfile with a real compiler, for which the guest in compat_test/guest is too slow.
func TestImages(t *testing.T) {
	skipUnlessAskedFor(t)
	realredis.Tool(t, "buildah")
	dir, dockerfile := t.TempDir(), harness.ReadText(t, "../../Dockerfile")
	harness.WriteText(t, dir+"/storage.conf",
		fmt.Sprintf("[storage]\ndriver = \"vfs\"\ngraphroot = %q\nrunroot = %q\n", dir+"/images", dir+"/run"))
	// With vfs and chroot, buildah needs no overlay mounts, control groups or runtime.
	s := harness.Shell{T: t, Environment: os.Environ()}.With("CONTAINERS_STORAGE_CONF="+dir+"/storage.conf", "BUILDAH_ISOLATION=chroot",
		"GOLANG="+regexp.MustCompile(`golang:\S+`).FindString(dockerfile),
		"BUSYBOX="+regexp.MustCompile(`busybox:\S+`).FindString(dockerfile))
	s.Run(makeBases)
	s.Run(build + "--tag cellserver .")
	s.Run(build + "--tag cellgate --target cellgate .")

	for _, name := range []string{"cellserver", "cellgate"} {
		s := s.With("NAME=" + name)
		s.Run("buildah from --pull-never --name $NAME $NAME")
		s.Want("buildah inspect --type image --format '{{.Docker.Config.User}} {{.Docker.Config.Healthcheck.Test}}' $NAME",
			"65532:65532 [CMD /"+name+" ping]")
		s.Run(`cd "$(buildah mount $NAME)/licenses"; test -s go; test -s google.golang.org/grpc/LICENSE`)
		if got := s.Run("buildah run $NAME /$NAME --version"); !strings.Contains(got, version.Number) {
			t.Errorf("%s says %q", name, got)
		}
	}
	s.Run(`buildah run -v "$PWD/deploy/cellgate:/rules:ro" cellgate /bin/ratelimit validate /rules/rules.yaml`)
}
