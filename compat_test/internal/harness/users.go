package compat_test

import (
	"os"
	"strings"
	"testing"
)

// shippedUsers returns the rules of each user in deploy/chart/users.acl, by name.
func shippedUsers(t testing.TB) map[string]string {
	t.Helper()
	file, err := os.ReadFile("../deploy/chart/users.acl")
	if err != nil {
		t.Fatal(err)
	}
	users := map[string]string{}
	for line := range strings.Lines(string(file)) {
		words := strings.SplitN(strings.TrimSpace(line), " ", 4)
		if len(words) != 4 || words[0] != "user" || words[2] != "on" {
			t.Fatalf("want user NAME on RULES, got %q", line)
		}
		users[words[1]] = words[3]
	}
	return users
}
