package gate_test

import (
	"testing"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gatetest"
)

// The tests with a store that answers are in compat_test/cellgate.
func TestPoliciesBeforeTheStoreHasAnswered(t *testing.T) {
	play(t, gatetest.New(t, gatetest.StoreDown(t), `
domain: shop
descriptors:
  - {key: own, rate_limit: &five {unit: year, requests_per_unit: 5}}
  - key: api
    rate_limit: {name: api, unit: year, requests_per_unit: 2}
    metadata: {cellserver: {policy: api}}
  - {key: tokens, rate_limit: *five, metadata: {cellserver: {policy: tokens}}}
  - {key: open, metadata: {cellserver: {policy: other, on_failure: open}}}
  - {key: bare, metadata: {cellserver: {policy: other}}}
  - {key: staff, rate_limit: {unlimited: true, replaces: [{name: api}]}}
`), `
		open=a -> ok: fail_open
		bare=a -> failed: fail_closed
		bare=a/3 -> ok: 2
		api=a api=a -> ok: 0 0
		api=a staff -> ok: - -
		own=a api=b api=a -> refused: 5 2 over
		own=a api=b -> ok: 4 1
		own=a api=b *5 -> refused: over over
		api=b -> ok: 0
		tokens=a+7 -> refused: over
		tokens=a+0 -> refused: over
		tokens=a-4 -> ok: 2`)
}
