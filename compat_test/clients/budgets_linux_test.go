package clients_test

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/realredis"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// TestBudgetsPageInCluster: the page's commands have the page's outcome in a cluster, typed into redis-cli
// and sent by redis-rb, which finds the node of each by itself.
func TestBudgetsPageInCluster(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	var commands string
	var want []string
	for _, step := range regexp.MustCompile(`(?m)^> (.*)\n(\[.*(?:\n .*)*)`).FindAllStringSubmatch(harness.ReadText(t, "../../docs/how-to/budgets.md"), -1) {
		commands += step[1] + "\n"
		withCommas := regexp.MustCompile(`"[^"]*"|\d+|\]`).ReplaceAllString(step[2], "$0,")
		want = append(want, outcomeOf(t, strings.TrimSuffix(strings.ReplaceAll(withCommas, ",]", "]"), ",")))
	}
	if len(want) < 5 {
		t.Fatalf("the page has only these commands:\n%s", commands)
	}
	policies, err := filepath.Abs("../../deploy/policies.conf")
	if err != nil {
		t.Fatal(err)
	}
	nodes := harness.CreateCluster(t, 3, 0, "--policy-file", policies, "--shards", "2")
	_, port, _ := net.SplitHostPort(nodes[0].Address)
	for _, program := range [][]string{{"ruby", "ruby/budgets.rb"}, {"redis-cli", "-c", "--json", "-p", port}} {
		t.Run(program[0], func(t *testing.T) {
			command := testenv.Command(realredis.Tool(t, program[0]), program[1:]...)
			command.Env, command.Stdin = append(os.Environ(), "CELLSERVER_HOST=127.0.0.1", "CELLSERVER_PORT="+port), strings.NewReader(commands)
			out, err := command.CombinedOutput()
			var got []string
			for line := range strings.Lines(string(out)) {
				if line[0] == '[' {
					got = append(got, outcomeOf(t, line))
				}
			}
			if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%v: %s\n got %q\nwant %q", err, out, got, want)
			}
			for _, p := range nodes {
				node := harness.GoRedis(t, p, nil)
				if errors := node.Info(t.Context(), "errorstats").Val(); program[0] == "ruby" && strings.Contains(errors, "MOVED") {
					t.Errorf("redis-rb has asked the wrong node: %s", errors)
				}
				if err := node.FlushAll(t.Context()).Err(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// outcomeOf returns what does not depend on the time in a reply as JSON: the status, and what is left in
// all limits but the bucket.
func outcomeOf(t *testing.T, reply string) string {
	t.Helper()
	var elements []any
	if err := json.Unmarshal([]byte(reply), &elements); err != nil || len(elements) != 4 {
		t.Fatalf("%s: %v", reply, err)
	}
	outcome := fmt.Sprint(elements[0])
	for _, each := range elements[3].([]any) {
		if limit := each.([]any); limit[1] != "minute" {
			outcome += fmt.Sprintf(", %v %.0f of triple %v", limit[0], limit[7], limit[12])
		}
	}
	return outcome
}
