package maxmemory

import (
	"fmt"
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
)

func TestShortageAtEachBound(t *testing.T) {
	const most, part = 3200 << 20, 100 << 20 // 1/32
	for _, row := range []struct {
		policy         string
		other, clients int64 // bytes
		want           engine.Shortage
		isTight        bool
	}{
		{config.VolatileShort, most - 2*part - 1, 0, engine.NoShortage, false},
		{config.VolatileShort, most - 2*part, 0, engine.ForNewKeys, true},
		{config.VolatileShort, most - part - 1, 0, engine.ForNewKeys, true},
		{config.VolatileShort, most - part, 0, engine.ForAssignments, true},
		{config.VolatileShort, most - 1, 0, engine.ForAssignments, true},
		{config.VolatileShort, most, 0, engine.ForAssignedCallers, true},
		{config.VolatileShort, most + SlackBytes, 0, engine.ForAssignedCallers, true},
		{config.VolatileShort, most + SlackBytes + 1, 0, engine.ForBlocks, true},
		{config.VolatileShort, most / 2, most, engine.NoShortage, true}, // clients cost only short keys

		{config.NoEviction, most - part/4, 0, engine.NoShortage, false},
		{config.NoEviction, most - part/4 + 1, 0, engine.NoShortage, true},
		{config.NoEviction, most, 0, engine.NoShortage, true},
		{config.NoEviction, most, 1, engine.ForAssignedCallers, true},
		{"volatile-ttl", most, SlackBytes, engine.ForAssignedCallers, true},
		{"volatile-ttl", most, SlackBytes + 1, engine.ForBlocks, true},
	} {
		r := newRig(t, row.policy, 1)
		r.config.MaxMemoryBytes, r.clientBytes = most, row.clients
		r.WeighOthers(uint64(row.other))
		if got, isTight := r.Shortage(), r.IsTight(); got != row.want || isTight != row.isTight {
			t.Errorf("%+v: shortage %d, tight: %t", row, got, isTight)
		}
	}
}

func TestCapLeavesRoomForAssignedCallers(t *testing.T) {
	const most, full, prefixBytes, suffixBytes = 3_200_000, 3_000_000, 10, 90 // a counter takes 100 bytes
	for name, row := range map[string]struct {
		callers, limits int
		wantCap         int64
	}{
		"no assignments":          {0, 2, full},
		"no long limits":          {1000, 0, full},
		"a counter of each limit": {1000, 2, full - 200_000},
		"at most 3/16":            {1000, 7, full - 600_000},
		"or one counter each":     {8000, 7, full - 800_000},
		"and at most half":        {15_000, 1, most / 2},
	} {
		r := newRig(t, config.VolatileShort, 3)
		r.config.MaxMemoryBytes, r.longLimits, r.longLimitBytes = most, row.limits, row.limits*suffixBytes
		plan, _ := limitstate.EncodeAssignments([]limitstate.Assignment{{Subject: []byte("p"), Value: []byte("pro"), EndMillis: limitstate.Lasting}})
		for n := range row.callers {
			key := r.shards.Key(n%2, fmt.Appendf(nil, "cl:{%0*d}", prefixBytes-len("cl:{}"), n))
			r.shards.EngineOf(key).StoreVerbatim(key, plan, engine.NoExpiry)
		}
		for _, p := range r.Partitions {
			p.Weigh()
		}
		for kept, want := range map[int64]engine.Shortage{
			row.wantCap - 1: engine.NoShortage, row.wantCap: engine.ForNewKeys, row.wantCap + most/32 - 1: engine.ForNewKeys,
			row.wantCap + most/32: engine.ForKnownCallers,
		} {
			if row.wantCap == full && want == engine.ForKnownCallers {
				want = engine.ForAssignments
			}
			r.WeighOthers(0)
			r.WeighOthers(uint64(kept - r.KeptBytes()))
			if got, gotCap := r.Shortage(), r.Kept().CapBytes; got != want || gotCap != row.wantCap || r.IsTight() != (want != engine.NoShortage) {
				t.Errorf("%s, with %d bytes: shortage %d, cap %d, tight: %t; want %d and %d", name, kept, got, gotCap, r.IsTight(), want, row.wantCap)
			}
		}
	}
}

func TestOnlyKeysThatMustStayMakeAShortage(t *testing.T) {
	for _, row := range []struct {
		policy string
		period int64
		isFull bool
	}{
		{config.VolatileShort, short, false}, {config.VolatileShort, long, true},
		{"volatile-ttl", long, false}, {"allkeys-random", long, false}, {config.NoEviction, short, true},
	} {
		r := newRig(t, row.policy, 2)
		r.add("key:%d", 0, 2000, row.period)
		r.config.MaxMemoryBytes = r.UsedBytes() / 2
		if isFull := r.Shortage() != engine.NoShortage; isFull != row.isFull || r.Kept().IsFull != isFull {
			t.Errorf("%+v: shortage %d, and %+v", row, r.Shortage(), r.Kept())
		}
	}
}

func TestWhereMaxMemoryDoesNotApply(t *testing.T) {
	for _, row := range []struct {
		most                        int64
		isReplica, ignores, applies bool
	}{
		{0, false, true, false}, {1, false, true, true}, {1, true, true, false}, {1, true, false, true},
	} {
		r := newRig(t, config.VolatileShort, 1)
		r.add("key:%d", 0, 10, long)
		r.config.MaxMemoryBytes, r.config.ReplicaIgnoreMaxMemory, r.isReplica = row.most, row.ignores, row.isReplica
		got := [...]bool{r.IsOverLimit(), r.IsTight(), r.Shortage() != engine.NoShortage}
		if got != [...]bool{row.applies, row.applies, row.applies} {
			t.Errorf("%+v: over the limit, tight and short: %v", row, got)
		}
	}
}
