package problem

import (
	"fmt"
	"strings"
	"testing"
)

func TestJudgeGroup(t *testing.T) {
	for group, want := range map[Group]string{
		{}:                                "[]",
		{LacksLeader: true}:               "no_leader  The nodes that this one reaches have no leader",
		{UnownedSlots: 16384}:             "slots  No master has slots",
		{UnownedSlots: 5, FailedSlots: 7}: "slots  No master has 5 of the slots",
		{FailedSlots: 7}:                  "slots  Calls on 7 slots fail",
		{DifferingNodes: 2}:               "policies_differ  The nodes have different policy files: this node's differs from that of 2 other nodes.",
	} {
		if found := group.Judge(); len(found) > 1 || !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("%+v gives %v, want only %q", group, found, want)
		}
	}
}
