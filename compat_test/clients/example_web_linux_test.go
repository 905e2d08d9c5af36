package clients_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file runs the examples for Ruby, PHP and .NET. README.md says how to choose their versions.

// webExample describes a page whose requests pass in an outage, after about a second.
func webExample(page string, blocks int, build func(*testing.T, []string) launcher) example {
	return example{
		page: page, blocks: blocks, build: build,
		outageStatus: http.StatusOK, timeout: time.Second, warning: "Rate limit not checked",
	}
}

// skipOptional skips a test whose client is in none of the registries that CI uses. .ci/tests.sh
// accepts a skip that ends with these words.
func skipOptional(t *testing.T, need string) {
	t.Helper()
	t.Skipf("needs %s, which CI does not install", need)
}

// rubyExample has the timeout of one attempt, because a call that is held for that long counts twice.
func rubyExample() example {
	e := webExample("ruby.md", 4, func(t *testing.T, blocks []string) launcher {
		return buildRails(t, "redis", blocks[:3]) // the last block is for cluster mode
	})
	e.timeout, e.isStandalone = 500*time.Millisecond, true
	return e
}

func TestRubyExample(t *testing.T) { testExample(t, rubyExample()) }

// TestRubyClusterExample takes fewer steps than testExample, because each must wait until the client
// is willing to look for a new master again.
func TestRubyClusterExample(t *testing.T) {
	const reloadInterval = 10 * time.Second // the longest of redis-cluster-client, which has no setting for it
	testenv.SkipUnlessAll(t)
	if testenv.RunIn(".", "ruby", "-rredis-clustering", "-e", "") != nil {
		skipOptional(t, "the gem redis-clustering")
	}
	r := &exampleRun{example: rubyExample(), cluster: newChartCluster(t), blocked: newCaller()}
	r.command = buildRails(t, "redis-clustering", r.codeBlocks(t))
	r.busy, r.idle = r.start(t), r.start(t)
	r.startBeforeServers(t)
	r.useUpLimit(t)
	t.Run("rejected login", r.rejectLogins)
	for _, handOver := range []func(*testing.T, *traffic){r.failOver, r.stopMaster} {
		r.repeatHandover(t, func(t *testing.T, load *traffic) {
			time.Sleep(reloadInterval)
			handOver(t, load)
		})
	}
	r.killMaster(t)
}

func buildRails(t *testing.T, client string, blocks []string) launcher {
	rackup, folder := realredis.Tool(t, "rackup"), writeApplication(t, "ruby/config.ru", blocks)
	if err := testenv.RunIn(".", "ruby", "-rrails", "-rconnection_pool", "-r"+client, "-e", ""); err != nil {
		realredis.Missing(t, err)
	}
	return func(l launch) []string {
		return l.exporting(
			"CELLSERVER_GEM="+client,
			rackup, "--env", "production", "--host", l.host, "--port", strconv.Itoa(l.port), filepath.Join(folder, "config.ru"),
		)
	}
}

func phpExample() example {
	e := webExample("php.md", 4, buildLaravel)
	e.isStandalone = true
	return e
}

func TestPHPExample(t *testing.T) { testExample(t, phpExample()) }

// TestPHPServeExample starts the application as the page does. Without a php.ini, artisan serve hides exported
// variables from the application.
func TestPHPServeExample(t *testing.T) {
	testenv.SkipUnlessAll(t)
	r := &exampleRun{example: phpExample(), cluster: newChartCluster(t)}
	blocks := r.codeBlocks(t)
	r.command = func(l launch) []string {
		return []string{
			"php", "-d", "variables_order=EGPCS", filepath.Join(writeLaravel(t, blocks, l), "server.php"),
			"serve", "--host", l.host, "--port", strconv.Itoa(l.port),
		}
	}
	r.busy, r.idle = r.start(t), r.start(t)
	r.cluster.startAll(t)
	r.busy.awaitAnswer(t, newCaller())
	r.idle.awaitAnswer(t, newCaller())
	r.useUpLimit(t)
}

func buildLaravel(t *testing.T, blocks []string) launcher {
	return func(l launch) []string {
		// A request that finds no free worker would also wait for the timeout of the request before it.
		workers := "PHP_CLI_SERVER_WORKERS=" + strconv.Itoa(outageRequests)
		return []string{"env", workers, "php", "-S", l.address(), filepath.Join(writeLaravel(t, blocks, l), "server.php")}
	}
}

// writeLaravel gives each instance its own folder, because the password is in the file .env.
func writeLaravel(t *testing.T, blocks []string, l launch) (folder string) {
	php := realredis.Tool(t, "php")
	if err := testenv.RunIn(".", php, "-r", `require getenv('CELLSERVER_LARAVEL') ?: 'Illuminate/autoload.php'; new Redis();`); err != nil {
		realredis.Missing(t, err)
	}
	folder = writeApplication(t, "php/server.php", blocks)
	dotenv := filepath.Join(folder, ".env")
	harness.WriteText(t, dotenv, strings.Replace(harness.ReadText(t, dotenv), "CELLSERVER_PASSWORD='PASSWORD'", strings.Join(l.settings, "\n"), 1))
	return folder
}

func TestDotnetExample(t *testing.T) {
	needNuGet(t)
	testExample(t, webExample("dotnet.md", 3, func(t *testing.T, blocks []string) launcher {
		return buildDotnet(t, blocks[0], blocks[1])
	}))
}

func TestDotnetClusterExample(t *testing.T) {
	needNuGet(t)
	testExample(t, webExample("dotnet.md", 3, func(t *testing.T, blocks []string) launcher {
		before, rest, found := strings.Cut(blocks[1], "var options = ")
		if !found {
			t.Fatal("the example has no line that the one for cluster mode can replace")
		}
		_, after, _ := strings.Cut(rest, "\n")
		return buildDotnet(t, blocks[0], before+blocks[2]+after)
	}))
}

func needNuGet(t *testing.T) {
	testenv.SkipUnlessAll(t)
	if os.Getenv("CELLSERVER_NUGET") == "" {
		skipOptional(t, "StackExchange.Redis from the NuGet source in CELLSERVER_NUGET")
	}
}

// dualStackKestrel lets IPv4 clients reach an IPv6 socket on loopback. Kestrel allows that only when it listens on all interfaces.
const dualStackKestrel = `builder.WebHost.UseSockets(sockets => sockets.CreateBoundListenSocket = endpoint =>
{
    var socket = new System.Net.Sockets.Socket(System.Net.Sockets.SocketType.Stream, System.Net.Sockets.ProtocolType.Tcp);
    socket.Bind(endpoint);
    return socket;
});
`

func buildDotnet(t *testing.T, commands, program string) launcher {
	dotnet, parent := realredis.Tool(t, "dotnet"), t.TempDir()
	harness.WriteText(t, filepath.Join(parent, "nuget.config"), fmt.Sprintf(
		`<configuration><packageSources><clear/><add key="test" value=%q/></packageSources></configuration>`, os.Getenv("CELLSERVER_NUGET")))
	if err := testenv.RunIn(parent, "sh", "-ec", commands); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(parent, "hello")
	harness.WriteText(t, filepath.Join(folder, "Program.cs"), strings.Replace(program, "var app =", dualStackKestrel+"var app =", 1))
	if err := testenv.RunIn(folder, dotnet, "build", "--disable-build-servers", "-warnaserror", "--output", "out"); err != nil {
		t.Fatal(err)
	}
	return func(l launch) []string {
		return l.exporting(dotnet, filepath.Join(folder, "out", "hello.dll"), "--urls", "http://"+l.address())
	}
}

var fileComment = regexp.MustCompile(`\A(?:<\?php\n)?(?:#|//) (\S+)\n`)

// writeApplication fills a new folder with a copy of the file that starts the framework, and with the
// blocks. The comment at the top of a block names its file. A later block replaces an earlier one.
func writeApplication(t *testing.T, starter string, blocks []string) (folder string) {
	folder = t.TempDir()
	if err := testenv.RunIn(".", "cp", starter, folder); err != nil {
		t.Fatal(err)
	}
	for _, block := range blocks {
		match := fileComment.FindStringSubmatch(block)
		if match == nil {
			t.Fatalf("want a comment with the file's name at the top of:\n%s", block)
		}
		path := filepath.Join(folder, match[1])
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		harness.WriteText(t, path, block)
	}
	return folder
}
