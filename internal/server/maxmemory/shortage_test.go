package maxmemory

import (
	"testing"

	"github.com/cellserver/cellserver/internal/config"
	"github.com/cellserver/cellserver/internal/engine"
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
		{config.VolatileShort, most - part, 0, engine.ForKnownCallers, true},
		{config.VolatileShort, most + SlackBytes, 0, engine.ForKnownCallers, true},
		{config.VolatileShort, most + SlackBytes + 1, 0, engine.ForBlocks, true},
		{config.VolatileShort, most / 2, most, engine.NoShortage, true}, // clients cost only short keys

		{config.NoEviction, most - part/4, 0, engine.NoShortage, false},
		{config.NoEviction, most - part/4 + 1, 0, engine.NoShortage, true},
		{config.NoEviction, most, 0, engine.NoShortage, true},
		{config.NoEviction, most, 1, engine.ForKnownCallers, true},
		{"volatile-ttl", most, SlackBytes, engine.ForKnownCallers, true},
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
