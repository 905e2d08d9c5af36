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
func webExample(page string, blocks int, build func(*testing.T, []string) func(port int) []string) example {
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
	e := webExample("ruby.md", 4, func(t *testing.T, blocks []string) func(int) []string {
		return buildRails(t, "redis", blocks[:3]) // the last block is for cluster mode
	})
	e.timeout = 500 * time.Millisecond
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
	command := buildRails(t, "redis-clustering", r.codeBlocks(t))
	r.busy, r.idle = startApplication(t, command), startApplication(t, command)
	r.startBeforeServers(t)
	r.useUpLimit(t)
	for _, handOver := range []func(*testing.T, *traffic){r.failOver, r.stopMaster} {
		r.repeatHandover(t, func(t *testing.T, load *traffic) {
			time.Sleep(reloadInterval)
			handOver(t, load)
		})
	}
	r.killMaster(t)
}

func buildRails(t *testing.T, client string, blocks []string) func(port int) []string {
	rackup, folder := realredis.Tool(t, "rackup"), writeApplication(t, "ruby/config.ru", blocks)
	if err := testenv.RunIn(".", "ruby", "-rrails", "-rconnection_pool", "-r"+client, "-e", ""); err != nil {
		realredis.Missing(t, err)
	}
	return func(port int) []string {
		return []string{
			"env", "CELLSERVER_GEM=" + client,
			rackup, "--env", "production", "--host", "127.0.0.1", "--port", strconv.Itoa(port), filepath.Join(folder, "config.ru"),
		}
	}
}

func TestPHPExample(t *testing.T) { testExample(t, webExample("php.md", 3, buildLaravel)) }

func buildLaravel(t *testing.T, blocks []string) func(port int) []string {
	php, folder := realredis.Tool(t, "php"), writeApplication(t, "php/laravel.php", blocks)
	if err := testenv.RunIn(".", php, "-r", `require getenv('CELLSERVER_LARAVEL') ?: 'Illuminate/autoload.php'; new Redis();`); err != nil {
		realredis.Missing(t, err)
	}
	return func(port int) []string {
		// With one worker, a request would also wait for the timeout of the request before it.
		return []string{"env", "PHP_CLI_SERVER_WORKERS=4", php, "-S", testenv.Address(port), filepath.Join(folder, "laravel.php")}
	}
}

func TestDotnetExample(t *testing.T) {
	needNuGet(t)
	testExample(t, webExample("dotnet.md", 3, func(t *testing.T, blocks []string) func(int) []string {
		return buildDotnet(t, blocks[0], blocks[1])
	}))
}

func TestDotnetClusterExample(t *testing.T) {
	needNuGet(t)
	testExample(t, webExample("dotnet.md", 3, func(t *testing.T, blocks []string) func(int) []string {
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

func buildDotnet(t *testing.T, commands, program string) func(port int) []string {
	dotnet, parent := realredis.Tool(t, "dotnet"), t.TempDir()
	harness.WriteText(t, filepath.Join(parent, "nuget.config"), fmt.Sprintf(
		`<configuration><packageSources><clear/><add key="test" value=%q/></packageSources></configuration>`, os.Getenv("CELLSERVER_NUGET")))
	if err := testenv.RunIn(parent, "sh", "-ec", commands); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(parent, "hello")
	harness.WriteText(t, filepath.Join(folder, "Program.cs"), program)
	if err := testenv.RunIn(folder, dotnet, "build", "--disable-build-servers", "-warnaserror", "--output", "out"); err != nil {
		t.Fatal(err)
	}
	return func(port int) []string {
		return []string{dotnet, filepath.Join(folder, "out", "hello.dll"), "--urls", "http://" + testenv.Address(port)}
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
