package rules

import (
	"strings"
	"testing"
)

func TestRemovals(t *testing.T) {
	const (
		domain = "domain: api\n"
		first  = "descriptors:\n- key: a\n  rate_limit: {rule: 1/1m}\n"
		second = "- key: b\n  rate_limit: {rule: 1/1m}\n"
		check  = "check: {descriptors: [{entries: [{key: a, from: address}]}]}\n"
		other  = "domain: other\n"
	)
	old := compile(t, domain+first+second+check, other)
	for _, row := range []struct {
		files []string
		want  string
	}{
		{[]string{domain + first + check, other}, ""},
		{[]string{domain + first + second, other}, `the check section of the domain "api"`},
		{[]string{domain + "descriptors:\n- key: a\n" + check, other}, `all rules of the domain "api"`},
		{[]string{domain, other}, `all rules of the domain "api"`},
		{[]string{domain + first + check}, `the domain "other"`},
		{nil, `the domain "api", the domain "other"`},
	} {
		if got := strings.Join(old.Removals(compile(t, row.files...)), ", "); got != row.want {
			t.Errorf("%q removes %q, want %q", row.files, got, row.want)
		}
	}
	if got := strings.Join(compile(t, domain).Warnings, "\n"); !strings.Contains(got, `:1: the domain "api" has no rules`) {
		t.Errorf("a domain without rules: got the warnings %q", got)
	}
}
