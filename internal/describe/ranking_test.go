package describe

import (
	"errors"
	"slices"
	"testing"
)

func TestRefusalsOfAnOlderServer(t *testing.T) {
	keys, err := Refusals(func(words ...string) (any, error) {
		if slices.Contains(words, "WITHLIMITS") {
			return nil, errors.New("ERR syntax error")
		}
		return []any{"a", int64(2), "b", int64(1)}, nil
	}, 10, false)
	if err != nil || len(keys) != 2 || keys[1].Name != "b" || *keys[1].Score != 1 || keys[0].Rule != "" {
		t.Error(keys, err)
	}
}

func TestRefusalsOfAWrongServer(t *testing.T) {
	for _, reply := range [][]any{{"a"}, {int64(1), int64(1), nil}, {"a", "b", "c"}} {
		if _, err := Refusals(func(...string) (any, error) { return reply, nil }, 10, false); err == nil {
			t.Errorf("%v: no error", reply)
		}
	}
}
