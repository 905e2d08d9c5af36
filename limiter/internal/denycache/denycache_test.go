package denycache

import (
	"testing"
	"time"
)

func TestRefusalFromBeforeAClearIsKeptOut(t *testing.T) {
	var c Cache
	c.Clear(7, 10)
	c.Put(7, Refusal{Need: 1, Asked: 9, Until: time.Hour})
	if c.Has(7) {
		t.Error("a refusal that was in flight during a refund was kept")
	}
	c.Put(7, Refusal{Need: 1, Asked: 11, Until: time.Hour})
	if _, ok := c.Get(7, 0, 1, 12); !ok {
		t.Error("a later refusal was not kept")
	}
}

func TestKeysThatShareASlot(t *testing.T) {
	var c Cache
	const first, second = 7, 7 + slotCount
	c.Put(first, Refusal{Need: 1, Until: time.Hour})
	if _, ok := c.Get(second, 0, 1, 0); ok {
		t.Error("a key got the refusal of another")
	}
	if c.Clear(second, 0); !c.Has(first) {
		t.Error("a key cleared the refusal of another")
	}
	if c.Put(second, Refusal{Need: 1, Asked: 1, Until: time.Hour}); c.Has(first) || !c.Has(second) {
		t.Error("the newer refusal has not replaced the older")
	}
}
