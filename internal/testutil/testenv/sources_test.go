package testenv

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestSourcesOfAProgram(t *testing.T) {
	sources, err := sourcesOf("../../../cmd/cellserver")
	if err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"go.mod": true, "gcra": true, "internal/server/web/console/index.html": true, "limiter": false,
	} {
		got := slices.ContainsFunc(sources, func(path string) bool { return filepath.Clean(path) == filepath.Join(root, name) })
		if got != want {
			t.Errorf("%s is a source: %v, want %v", name, got, want)
		}
	}
	if last := sources[len(sources)-1]; last != filepath.Join(root, "cmd/cellserver") {
		t.Errorf("the last is %s", last)
	}
}
