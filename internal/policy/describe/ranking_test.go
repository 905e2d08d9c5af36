package describe

import "testing"

func TestRefusals(t *testing.T) {
	keys, err := Refusals(func(...string) (any, error) {
		return []any{"a", int64(2), "1/1s", int64(500), "b", int64(1), nil, nil}, nil
	}, 10, false)
	if err != nil || len(keys) != 2 || keys[0].Rule != "1/1s" || keys[0].MaxWaitMillis != 500 || keys[1].Name != "b" || *keys[1].Score != 1 {
		t.Errorf("got %+v and %v, want a with its rule and wait, and b with its score", keys, err)
	}
}

func TestRefusalsOfAWrongServer(t *testing.T) {
	for _, reply := range [][]any{{"a"}, {int64(1), int64(1), nil, nil}, {"a", "b", "c", nil}} {
		if _, err := Refusals(func(...string) (any, error) { return reply, nil }, 10, false); err == nil {
			t.Errorf("%v: no error", reply)
		}
	}
}
