package version

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

type release struct{ number, commit string }

// releases returns those that the changelog gives a commit, the last one first.
func releases(t *testing.T) (found []release) {
	t.Helper()
	for _, match := range regexp.MustCompile(`(?m)^## (\d\S*)\s+(?:Commit (\w+))?`).FindAllStringSubmatch(read(t, "CHANGELOG.md"), -1) {
		if match[2] != "" {
			found = append(found, release{match[1], match[2]})
		} else if match[1] != Number {
			t.Errorf("the changelog names no commit for %s", match[1])
		}
	}
	if len(found) == 0 {
		t.Fatal("the changelog has no release")
	}
	return found
}

func parts(t *testing.T, number string) []int {
	t.Helper()
	p := make([]int, 3)
	if _, err := fmt.Sscanf(number, "%d.%d.%d", &p[0], &p[1], &p[2]); err != nil {
		t.Fatalf("%q: %v", number, err)
	}
	return p
}

func TestNumberIsAboveAllReleases(t *testing.T) {
	for _, r := range releases(t) {
		if slices.Compare(parts(t, Number), parts(t, r.number)) <= 0 {
			t.Errorf("builds say %s, but %s was released as %s: raise Number", Number, r.commit, r.number)
		}
	}
}

func TestReleasesAreGuarded(t *testing.T) {
	all := releases(t)
	var table []release
	for _, row := range regexp.MustCompile(`(?m)^\| ([\d.]+) \| (\w+) \|`).FindAllStringSubmatch(read(t, "CONTRIBUTING.md"), -1) {
		table = append(table, release{row[1], row[2]})
	}
	if !slices.Equal(table, all) {
		t.Errorf("CONTRIBUTING.md has the releases %v, and the changelog %v", table, all)
	}
	for _, r := range all {
		if _, err := os.Stat("../../compat_test/upgrade/testdata/" + r.commit); err != nil {
			t.Errorf("release %s has no fixtures: %v", r.number, err)
		}
	}
	for path, want := range map[string]string{
		"internal/testutil/oldrelease/oldrelease.go": fmt.Sprintf("Last = %q", all[0].commit),
		"internal/version/doc.go":                    fmt.Sprintf("Previous = %q", all[0].number),
	} {
		if !strings.Contains(read(t, path), want) {
			t.Errorf("%s lacks %q", path, want)
		}
	}
}
