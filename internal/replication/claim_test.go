package replication

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/persistence"
)

func TestClaimText(t *testing.T) {
	for _, want := range []Claim{
		{},
		{persistence.Origin{ID: 1<<64 - 1, Nanos: 1<<63 - 1}, ToAny, strings.Repeat("a", 40), 1<<63 - 1, strings.Repeat("h", 253), 65535, true},
	} {
		if got := ParseClaim([]byte(want.Capability())); got == nil || *got != want {
			t.Errorf("%s reads as %+v", want.Capability(), got)
		}
	}
	padding := maxClaimBytes - len(Claim{}.Capability())
	if ParseClaim([]byte(Claim{MasterHost: strings.Repeat("h", padding)}.Capability())) == nil {
		t.Error("a claim of the greatest length is ignored")
	}
	for _, text := range []string{"eof", claimPrefix, ClaimIncluded, Claim{MasterHost: strings.Repeat("h", padding+1)}.Capability()} {
		if got := ParseClaim([]byte(text)); got != nil {
			t.Errorf("%q reads as %+v", text, got)
		}
	}
}

func TestHoldsOutAgainst(t *testing.T) {
	type origin = persistence.Origin
	known, unknown := origin{ID: 1, Nanos: 100}, origin{Nanos: 100}
	older, newer := origin{ID: 2, Nanos: 50}, origin{ID: 2, Nanos: 150}
	for _, row := range []struct {
		own, master origin
		consent     Consent
		want        bool
	}{
		{known, known, ToNone, false},
		{known, newer, ToNone, true},
		{known, older, ToNone, true}, // the master's clock may be wrong
		{known, origin{Nanos: 150}, ToNone, false},
		{unknown, newer, ToNone, true},
		{unknown, older, ToNone, false},
		{known, newer, ToOlder, true},
		{known, older, ToOlder, false},
		{known, newer, ToAny, false},
	} {
		if got := (Claim{Origin: row.own, Consent: row.consent}).HoldsOutAgainst(row.master); got != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}

func TestWasLostBy(t *testing.T) {
	own, newer, older := persistence.Origin{ID: 1, Nanos: 100}, persistence.Origin{ID: 2, Nanos: 150}, persistence.Origin{ID: 2, Nanos: 50}
	untagged := strings.Repeat("a", idDigits)
	for _, row := range []struct {
		claim  Claim
		master persistence.Origin
		want   bool
	}{
		{Claim{Origin: own, ID: tagged(untagged)}, newer, true},
		{Claim{Origin: own, ID: tagged(untagged)}, older, false},
		{Claim{Origin: own, ID: tagged(untagged), IsStranger: true}, newer, false},
		{Claim{Origin: own, ID: untagged}, newer, false},
	} {
		if got := row.claim.WasLostBy(row.master); got != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}
