package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/bench/internal/loadgen"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	os.Unsetenv("REDIS_CELL_SO")
	os.Unsetenv("CELLSERVER_RATELIMIT")
	testenv.Main(m)
}

func TestPlanRefuses(t *testing.T) {
	for arguments, want := range map[string]string{
		"-rounds 0":                       "-rounds",
		"-seconds 0":                      "-seconds",
		"-seconds NaN":                    "-seconds",
		"-shards 0":                       "-shards",
		"-clients 0":                      "-clients",
		"-keys 0":                         "-keys",
		"-depths 1,x":                     `"x"`,
		"-depths ,":                       `""`,
		"-depths 16,16":                   "not above",
		"-references redis-lua,memcached": `"memcached"`,
		"-references redis-cell":          `"redis-cell"`,
		"stray":                           `"stray"`,
		"deployed -rows user,other":       `"other"`,
		"steady -rate 0":                  "-rate",
		"steady -points x":                "-points",
		"startup -seconds 1":              "-seconds",
		"algorithms -memory-calls 0":      "-memory-calls",
	} {
		if _, err := parsePlan(strings.Fields(arguments)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want one that names %s", arguments, err, want)
		}
	}
}

func TestCommandLines(t *testing.T) {
	t.Setenv("REDIS_CELL_SO", "/cell.so")
	p, err := parsePlan(strings.Fields("-cellserver /new -baseline /old -shards 2"))
	if err != nil || p.references[0] != redisCell {
		t.Fatalf("references %v, %v", p.references, err)
	}
	const bind, unsaved, aof = " --bind 127.0.0.1", " --bind 127.0.0.1 --save ", " --appendonly yes --appendfsync everysec"
	for want, c := range map[string]contender{
		"/new --shards 2" + unsaved:                            {kind: cellserver},
		"/new --shards 2" + bind:                               {kind: cellserver, deployment: defaults},
		"/new --shards 2" + aof + unsaved:                      {kind: cellserver, deployment: deployment{saving: everyCall}},
		"/new --shards 2 --constant-reply yes" + unsaved:       {kind: null},
		"/old --shards 2" + aof + " --aof-min-ttl 5" + unsaved: {kind: baseline, deployment: alike},
		"redis-server --loadmodule /cell.so" + bind:            {kind: p.peer(), deployment: defaults},
		"redis-server --loadmodule /cell.so" + aof + unsaved:   {kind: p.peer(), deployment: alike},
	} {
		if got := filepath.ToSlash(strings.Join(p.argv(c), " ")); !strings.HasSuffix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSetupsNameWhatExists(t *testing.T) {
	for _, setups := range []map[string]setup{deployedSetups, steadySetups} {
		for name, s := range setups {
			if _, err := loadgen.FormNamed(s.form); err != nil {
				t.Error(err)
			}
			if _, exists := setups[s.beside]; !exists && s.beside != "" && s.beside != besidePeer {
				t.Errorf("%s is compared with %s, which is no row", name, s.beside)
			}
		}
	}
}

// The commands that the manual gives for its figures exist, with their flags.
func TestCommandsOfManual(t *testing.T) {
	for _, file := range []string{"docs/performance.md", "bench/README.md", "Makefile"} {
		text, err := os.ReadFile(filepath.Join("../..", file))
		commands := regexp.MustCompile("(?:go run ./bench/compare|bench/clients/run)([^`#\n]*)").FindAllSubmatch(text, -1)
		if err != nil || len(commands) == 0 {
			t.Errorf("%s has no commands: %v", file, err)
		}
		for _, command := range commands {
			if _, err := parsePlan(strings.Fields(string(command[1]))); err != nil {
				t.Errorf("%s: %s: %v", file, command[0], err)
			}
		}
	}
}

// Each mode in miniature, beside Redis without a module.
func TestModesMiniature(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	requireTools(t)
	binary := testenv.Program(t, cellserver)
	for _, test := range []struct {
		arguments string
		lines     int // of tables, with the two of each head
	}{
		{"throughput -seconds 0.02 -depths 1,16 -form short-lived -baseline " + binary, 2 * (2 + 4 + 2 + 3)},
		{"shapes -seconds 0.02", len(shapes) * (2 + 2 + 2 + 1)},
		{"shapes -seconds 0.005 -bare -traffic ../traffic", 20 * (2 + 2 + 2 + 1)},
		{"shapes -seconds 0.02 -traffic ../traffic/commands -rows get,set-16000 -depths 2 -baseline " + binary, 2 * (2 + 3 + 2 + 3)},
		{"deployed -seconds 0.02 -rows user,replica,all,check", 2 + 7 + 2 + 4},
		{"shards -seconds 0.02 -counts 3 -depths 16 -references one", 3*(2+3+2+6) + 2 + 2 + 2 + 2},
		{"latency -seconds 0.05 -rates 2000", 2 + 4},
		{"steady -seconds 0.05 -rate 2000 -rows check-bare,check-rewrite,check", 2 + 3 + 2 + 2},
		{"sustained -seconds 0.05 -rate 2000 -rows floor,busy-redis,copy,tmpfs,rewrite,relay", 2 + 6 + 2 + 1},
		{"crash", 2 + 2 + 2 + 1},
		{"policies", 2 + 5 + 2 + 6 + 2 + 5},
		{"changes", len(changeRows) * (2 + 1)},
		{"algorithms -memory-calls 1000", 2 * (2 + 7)},
		{"growth -seconds 0.001", 5*4 + 6*7 + (7+8+3+1)*5 + 2 + 4},
		{"flood", len(floodCases) * (2 + 1)},
		{"startup", 2 + 2 + 2 + 2},
		{"relay -seconds 0.02 -idle 500 -depths 1 -references ,", 2 + 1 + 2 + 2 + 2 + 1 + 2 + 1 + 2 + 1},
		{"library -seconds 0.005 -rows go -stores plain,tls,cluster -keys 1000000", 3 * (2 + 5 + 2 + 4*2)},
		{"library -seconds 0.01 -rows net/http", 2 + 3 + 2 + 2*2},
		{"cellgate -seconds 0.05", 2 + 2},
		{"replay", 2 + 5 + 2 + 3*3},
	} {
		t.Run(strings.Fields(test.arguments)[0], func(t *testing.T) {
			t.Parallel()
			var report strings.Builder
			dir := t.TempDir()
			own := strings.Fields(test.arguments)
			arguments := slices.Concat(own[:1], []string{"-rounds", "1", "-keys", "2000", "-cellserver", binary, "-dir", dir, "-client-cores", "0"}, own[1:])
			if err := run(t.Context(), arguments, &report, t.Output()); err != nil {
				t.Fatal(err)
			}
			t.Log("\n" + report.String())
			if got := strings.Count(report.String(), "\n|"); got != test.lines {
				t.Errorf("%d lines of tables, want %d", got, test.lines)
			}
			if strings.Contains(report.String(), "NaN") || strings.Contains(report.String(), "Inf") {
				t.Error("a figure is none")
			}
			if left, _ := os.ReadDir(dir); len(left) > 0 {
				t.Errorf("%v is left behind", left)
			}
		})
	}
}
