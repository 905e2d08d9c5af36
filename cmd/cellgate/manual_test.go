package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestRulesInTheManual(t *testing.T) {
	for name, validated := range map[string]string{
		"reference/cellgate-rules.md": "ok: 5 rules in 2 domains\n",
		"start/proxy.md":              "ok: 1 rule in 1 domain\n",
	} {
		t.Run(name, func(t *testing.T) { checkExamples(t, name, validated) })
	}
}

// checkExamples validates the rule files of a page, and runs the commands whose output it shows.
func checkExamples(t *testing.T, name, validated string) {
	page, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, block := range regexp.MustCompile("(?s)```yaml\n(domain: (\\w+).*?)```").FindAllSubmatch(page, -1) {
		if err := os.WriteFile(string(block[2])+".yaml", block[1], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	outputs := map[string]string{"validate --strict .": validated}
	for _, session := range regexp.MustCompile("(?s)\\$ cellgate ([^\n]*)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		outputs[session[1]] = session[2]
	}
	for command, want := range outputs {
		var out strings.Builder
		if err := run(strings.Fields(command), nil, &out); err != nil || out.String() != want {
			t.Errorf("cellgate %s: got %v and\n%s", command, err, &out)
		}
	}
}

func TestPreflightExemptionInTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/cellgate-rules.md")
	if err != nil {
		t.Fatal(err)
	}
	condition := regexp.MustCompile("unless: {method: OPTIONS[^`]*").Find(page)
	if condition == nil {
		t.Fatal("the page has no condition for preflight requests")
	}
	rules := `domain: app
descriptors: [{key: client, rate_limit: {unit: minute, requests_per_unit: 100}}]
check: {descriptors: [{entries: [{key: client, from: address}], ` + string(condition) + `}]}`
	t.Chdir(t.TempDir())
	if err := os.WriteFile("app.yaml", []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	const headers = " --header Origin:https://a.test --header Access-Control-Request-Method:PUT"
	for method, exempt := range map[string]bool{
		"OPTIONS" + headers: true, "OPTIONS": false, "options" + headers: false, "PUT" + headers: false,
	} {
		var out strings.Builder
		err := run(strings.Fields("explain --rules app.yaml --method "+method), nil, &out)
		if err != nil || strings.Contains(out.String(), "the request passes") != exempt {
			t.Errorf("%s: got %v and\n%s", method, err, &out)
		}
	}
}
