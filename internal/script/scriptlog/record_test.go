package scriptlog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Files have these texts, so they must not change.
func TestFormat(t *testing.T) {
	for change, want := range map[Change]string{
		{Load, "a:b"}: "load:3:0:a:b", {Load, ""}: "load:0:0:", {Drop, "e0e1"}: "drop:e0e1", {Flush, ""}: "flush",
	} {
		records := change.Records()
		if got := fmt.Sprintf("%s", records); got != "[[DEL cellserver:script cellserver:script:"+want+"]]" {
			t.Errorf("%v: %s", change, got)
		}
		if got := new(Decoder).Decode(records[0][2]); got != change || !IsRecord(records[0]) || IsRecord(records[0][:2]) {
			t.Errorf("%v comes back as %v", change, got)
		}
	}
}

func TestIncompleteScriptsAreIgnored(t *testing.T) {
	whole := strings.Repeat("w", 3*partBytes)
	torn := Change{Load, strings.Repeat("t", 3*partBytes)}.Records()
	var d Decoder
	var s Set
	for _, words := range slices.Concat(torn[:2], Change{Load, whole}.Records(), torn[1:], torn[:1], torn[2:], torn[2:]) {
		s.Apply(d.Decode(words[2]))
	}
	if got := s.Texts(); !slices.Equal(got, []string{whole}) {
		t.Errorf("%.9q", got)
	}
}
