package lastanswer

import (
	"testing"
	"time"
)

func take(table *Table[Answer], hash uint64) (used int64) {
	table.Take(hash, func(a Answer) { used = a.Used })
	return used
}

func TestFloodSparesCallersAtTheirLimit(t *testing.T) {
	table := New[Answer](0) // one set
	table.Put(1, Answer{Used: 100, ResetAt: time.Hour}, 1)
	table.Put(2, Answer{Used: 100, ResetAt: time.Second}, 1)
	for hash := range uint64(100) {
		table.Put(3+hash, Answer{Asked: time.Minute, Used: 1, ResetAt: time.Hour}, 0.01)
	}
	if live, expired, latest := take(table, 1), take(table, 2), take(table, 102); live != 100 || expired != 0 || latest != 1 {
		t.Errorf("got %d, %d and %d, want 100, 0 and 1", live, expired, latest)
	}
}

func TestLatestAnswerIsTakenOnce(t *testing.T) {
	table := New[Answer](1 << 10)
	table.Put(1, Answer{Asked: 2, Used: 5, ResetAt: time.Hour}, 0.5)
	table.Put(1, Answer{Asked: 1, Used: 4, ResetAt: time.Hour}, 0.4)
	if first, second := take(table, 1), take(table, 1); first != 5 || second != 0 {
		t.Errorf("got %d and %d, want 5 and 0", first, second)
	}
}
