package clients_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// This file runs the examples for Ruby, PHP and .NET. README.md says how to choose their versions.

// webExample describes an example whose requests pass in an outage, after about a second.
func webExample(folder, proxySetting string, build func(*testing.T, string) launcher) example {
	return example{
		folder: folder, build: build, proxySetting: proxySetting,
		outageStatus: http.StatusOK, timeout: time.Second, warning: "Rate limit not checked",
	}
}

// addressOf returns the setting that points the Ruby or PHP example at a port.
func addressOf(port string) string { return "CELLSERVER_ADDRESS=127.0.0.1:" + port }

// skipOptional skips a test whose client is in none of the registries that CI uses. .ci/tests.sh
// accepts a skip that ends with these words.
func skipOptional(t *testing.T, need string) {
	t.Helper()
	t.Skipf("needs %s, which CI does not install", need)
}

// rubyExample has the timeout of one attempt, because a call that is held for that long counts twice.
func rubyExample() example {
	e := webExample("ruby", "config.action_dispatch.trusted_proxies", buildRails("redis"))
	e.listProxies = trustedProxies
	e.addressSetting, e.plainSetting = "CELLSERVER_ADDRESS", addressOf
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
	e := rubyExample()
	e.build, e.addressSetting, e.isStandalone = buildRails("redis-clustering"), "CELLSERVER_NODES", false
	r := newExampleRun(t, e)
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

func buildRails(client string) func(*testing.T, string) launcher {
	return func(t *testing.T, folder string) launcher {
		rackup := realredis.Tool(t, "rackup")
		if err := testenv.RunIn(".", "ruby", "-rrails", "-rconnection_pool", "-r"+client, "-e", ""); err != nil {
			realredis.Missing(t, err)
		}
		starter := filepath.Join(folder, "config.ru")
		harness.WriteText(t, starter, harness.ReadText(t, "ruby/config.ru"))
		return func(l launch) []string {
			return l.exporting("CELLSERVER_GEM="+client, rackup, "--env", "production", "--host", l.host, "--port", strconv.Itoa(l.port), starter)
		}
	}
}

func phpExample() example {
	e := webExample("php", "config/trustedproxy.php", buildLaravel)
	e.listProxies = trustedProxies
	e.addressSetting, e.plainSetting = "CELLSERVER_ADDRESS", addressOf
	e.isStandalone = true
	return e
}

func TestPHPExample(t *testing.T) { testExample(t, phpExample()) }

// TestPHPServeExample starts the application as examples/README.md does. Without a php.ini, artisan serve hides
// exported variables from the application.
func TestPHPServeExample(t *testing.T) {
	testenv.SkipUnlessAll(t)
	e := phpExample()
	e.build = func(t *testing.T, files string) launcher {
		return func(l launch) []string {
			return []string{
				"php", "-d", "variables_order=EGPCS", filepath.Join(writeLaravel(t, files, l), "server.php"),
				"serve", "--host", l.host, "--port", strconv.Itoa(l.port),
			}
		}
	}
	r := newExampleRun(t, e)
	r.busy, r.idle = r.start(t), r.start(t)
	r.cluster.startAll(t)
	r.busy.awaitAnswer(t, newCaller())
	r.idle.awaitAnswer(t, newCaller())
	r.useUpLimit(t)
}

func buildLaravel(t *testing.T, files string) launcher {
	return func(l launch) []string {
		// A request that finds no free worker would also wait for the timeout of the request before it.
		workers := "PHP_CLI_SERVER_WORKERS=" + strconv.Itoa(outageRequests)
		return []string{"env", workers, "php", "-S", l.address(), filepath.Join(writeLaravel(t, files, l), "server.php")}
	}
}

// writeLaravel gives each instance its own folder, because the settings are in the file .env.
func writeLaravel(t *testing.T, files string, l launch) (folder string) {
	php := realredis.Tool(t, "php")
	if err := testenv.RunIn(".", php, "-r", `require getenv('CELLSERVER_LARAVEL') ?: 'Illuminate/autoload.php'; new Redis();`); err != nil {
		realredis.Missing(t, err)
	}
	folder = t.TempDir()
	if err := os.CopyFS(folder, os.DirFS(files)); err != nil {
		t.Fatal(err)
	}
	harness.WriteText(t, filepath.Join(folder, "server.php"), harness.ReadText(t, "php/server.php"))
	harness.WriteText(t, filepath.Join(folder, ".env"), strings.Join(l.settings, "\n")+"\n")
	return folder
}

func TestDotnetExample(t *testing.T) {
	needNuGet(t)
	testExample(t, webExample("dotnet", "KnownProxies", buildDotnet))
}

func TestDotnetClusterExample(t *testing.T) {
	needNuGet(t)
	testExample(t, webExample("dotnet", "KnownProxies", func(t *testing.T, folder string) launcher {
		// The line for cluster mode is in a comment, and takes the place of the line for the standalone port.
		replaceInProgram(t, folder, "\nvar options = ", "\n// standalone: ")
		replaceInProgram(t, folder, "\n// var options = ", "\nvar options = ")
		return buildDotnet(t, folder)
	}))
}

// replaceInProgram edits the test's copy of the .NET example.
func replaceInProgram(t *testing.T, folder, old, replacement string) {
	t.Helper()
	path := filepath.Join(folder, "Program.cs")
	program := harness.ReadText(t, path)
	if count := strings.Count(program, old); count != 1 {
		t.Fatalf("Program.cs contains %q %d times, want once", old, count)
	}
	harness.WriteText(t, path, strings.Replace(program, old, replacement, 1))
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

func buildDotnet(t *testing.T, folder string) launcher {
	dotnet := realredis.Tool(t, "dotnet")
	harness.WriteText(t, filepath.Join(folder, "nuget.config"), fmt.Sprintf(
		`<configuration><packageSources><clear/><add key="test" value=%q/></packageSources></configuration>`, os.Getenv("CELLSERVER_NUGET")))
	replaceInProgram(t, folder, "var app =", dualStackKestrel+"var app =")
	if err := testenv.RunIn(folder, dotnet, "build", "--disable-build-servers", "-warnaserror", "--output", "out"); err != nil {
		t.Fatal(err)
	}
	return func(l launch) []string {
		return l.exporting(dotnet, filepath.Join(folder, "out", "hello.dll"), "--urls", "http://"+l.address())
	}
}
