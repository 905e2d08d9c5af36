package policykey

import (
	"fmt"
	"slices"
	"testing"
)

func TestZonesAreNotedOnceEvenInAFullSet(t *testing.T) {
	var s, copied Suffixes
	for i := range MaxSuffixes {
		s.Add(fmt.Sprintf(":api:hour:w/%ds", i))
	}
	for _, shape := range []string{"w/month:15", "w/day", "w/day@Asia/Tokyo", "w/month@Asia/Tokyo", "5/1m", "s/1h"} {
		s.Offer([]byte("cl:{a}:api:x:" + shape))
	}
	copied.AddAll(&s)
	for _, set := range []*Suffixes{&s, &copied} {
		if got := slices.Sorted(slices.Values(set.TakeNewZones())); fmt.Sprint(got) != "[Asia/Tokyo UTC]" || set.TakeNewZones() != nil {
			t.Errorf("the new zones are %s, or come twice", got)
		}
	}
	for i := range maxZones {
		s.Add(fmt.Sprint(":api:x:w/day@Zone", i))
	}
	if n := len(s.TakeNewZones()); n != maxZones-2 {
		t.Errorf("a set with 2 zones has taken %d more", n)
	}
}
