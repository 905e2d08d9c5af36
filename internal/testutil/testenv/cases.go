package testenv

import (
	"slices"
	"sync"
	"testing"
)

// defaultCases has a *caseList for each test that has called DefaultCases.
var defaultCases sync.Map

type caseList struct{ names, seen []string }

// DefaultCases names the subtests that Run starts at the default level. The others are left to level all.
// The test fails if one of the names never comes, so that renaming a case cannot leave it without any.
func DefaultCases(t *testing.T, names ...string) {
	list := &caseList{names: names}
	defaultCases.Store(t, list)
	t.Cleanup(func() {
		defaultCases.Delete(t)
		for _, name := range names {
			if !slices.Contains(list.seen, name) && !t.Failed() && !t.Skipped() {
				t.Errorf("the default case %q is not among %q", name, list.seen)
			}
		}
	})
}

// Run is t.Run for a test that may have called DefaultCases.
func Run(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	isDefault := true
	if found, ok := defaultCases.Load(t); ok {
		list := found.(*caseList)
		list.seen, isDefault = append(list.seen, name), slices.Contains(list.names, name)
	}
	t.Run(name, func(t *testing.T) {
		if !isDefault {
			SkipUnlessAll(t)
		}
		test(t)
	})
}
