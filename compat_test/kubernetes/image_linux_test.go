package kubernetes_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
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

func TestImages(t *testing.T) {
	skipUnlessAskedFor(t)
	realredis.Tool(t, "buildah")
	dir, dockerfile := t.TempDir(), harness.ReadText(t, "../../Dockerfile")
	harness.WriteText(t, dir+"/storage.conf",
		fmt.Sprintf("[storage]\ndriver = \"vfs\"\ngraphroot = %q\nrunroot = %q\n", dir+"/images", dir+"/run"))
	// With vfs and chroot, buildah needs no overlay mounts, control groups or runtime.
	s := shell{t, os.Environ()}.with("CONTAINERS_STORAGE_CONF="+dir+"/storage.conf", "BUILDAH_ISOLATION=chroot",
		"GOLANG="+regexp.MustCompile(`golang:\S+`).FindString(dockerfile),
		"BUSYBOX="+regexp.MustCompile(`busybox:\S+`).FindString(dockerfile))
	s.run(makeBases)
	s.run(build + "--tag cellserver .")
	s.run(build + "--tag cellgate --target cellgate .")

	for _, name := range []string{"cellserver", "cellgate"} {
		s := s.with("NAME=" + name)
		s.run("buildah from --pull-never --name $NAME $NAME")
		s.want("buildah inspect --type image --format '{{.Docker.Config.User}} {{.Docker.Config.Healthcheck.Test}}' $NAME",
			"65532:65532 [CMD /"+name+" ping]")
		s.run(`cd "$(buildah mount $NAME)/licenses"; test -s go; test -s google.golang.org/grpc/LICENSE`)
		if got := s.run("buildah run $NAME /$NAME --version"); !strings.Contains(got, version.Number) {
			t.Errorf("%s says %q", name, got)
		}
	}
	s.run(`buildah run -v "$PWD/deploy/cellgate:/rules:ro" cellgate /bin/ratelimit validate /rules/rules.yaml`)

	// The image's user starts the entry point, which decides and writes to the volume.
	s.with(fmt.Sprint("PORT=", testenv.FreePort(t))).want(`buildah run --env PORT=$PORT cellserver sh -ec '
		docker-entrypoint.sh --include /etc/durable.conf --bind 127.0.0.1 --port $PORT >&2 &
		trap "kill $!; wait" EXIT
		until redis-cli -p $PORT ping | grep -q PONG; do kill -0 $!; sleep 0.1; done
		redis-cli -p $PORT CL.THROTTLE user123 15 30 60 | xargs
		id -u
		ls -d /data/appendonlydir'`, "0 16 15 -1 2\n65532\n/data/appendonlydir")

	// That image has no shell, so cellgate is called from outside.
	s.with(fmt.Sprint("PORT=", testenv.FreePort(t))).want(`
		buildah run -v "$PWD/deploy/cellgate:/rules:ro" --env HOST=127.0.0.1 --env GRPC_HOST=127.0.0.1 --env USE_PROMETHEUS=false \
			cellgate /cellgate --rules /rules/rules.yaml --port $PORT --grpc-port 0 --debug-port 0 >&2 &
		trap "kill $!; wait" EXIT
		until curl -s -o /dev/null 127.0.0.1:$PORT/healthcheck; do kill -0 $!; sleep 0.1; done
		for _ in 1 2 3 4; do curl -s -o /dev/null -w '%{http_code}\n' 127.0.0.1:$PORT/check; done | xargs`, "200 200 200 429")
}
