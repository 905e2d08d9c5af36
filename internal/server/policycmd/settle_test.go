package policycmd

import (
	"slices"
	"testing"

	"github.com/cellserver/cellserver/internal/engine"
	"github.com/cellserver/cellserver/internal/engine/enginetest"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/shard"
	"github.com/cellserver/cellserver/internal/slot"
)

// Release 0.5.0 recorded that a shadow window which would have refused a reservation took nothing.
func TestEarlierTicketChargesAShadowWindowItsCost(t *testing.T) {
	for _, limit := range []string{"soft", "soft:gmt"} {
		s := newScenario(t, shard.New(1))
		s.runAll("| soft month 1000/month shadow\n| soft:gmt month 1000/month@GMT shadow\n" +
			"reserve a 60000 acme soft 1500\ncharge acme soft -1500\n")
		var key []byte
		var value engine.Value
		e := s.shards.At(0).Engine()
		enginetest.Each(e, 0, func(stored []byte, v engine.Value) {
			if !slot.IsTicket(stored) {
				return
			}
			var r limitstate.Record
			if err := r.Decode(v.Bytes); err != nil {
				t.Fatal(err)
			}
			r.Holds[0].Took = 0
			key, value = slices.Clone(stored), engine.Value{Bytes: r.Append(nil), ExpiryMillis: v.ExpiryMillis}
		})
		e.StoreValue(s.shards.Key(0, key), value)
		s.do("settle", "a", "60000", "0", "acme", limit, "1600")
		if got := s.run([]string{"usage", "acme", "soft"}); got[0] != "month 1000/month: 1600 used, 0 reserved" {
			t.Errorf("settled as %s: %s", limit, got)
		}
	}
}
