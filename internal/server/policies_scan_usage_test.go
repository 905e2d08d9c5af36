package server

import (
	"strings"
	"testing"
)

// TestScanAgreesWithUsage: a filter lists no caller for whom CL.USAGE says otherwise.
func TestScanAgreesWithUsage(t *testing.T) {
	parallel(t)
	c := dial(t, startServer(t, policyFileWith(t, `
		api      month  100/month
		api:pro  month  1000/month
		api:max  month  1000/month
		api:max  day    10/day`)))
	expectReplies(t, c, `
		CL.ASSIGN exempt EXEMPT => OK
		CL.ASSIGN both EXEMPT => OK
		CL.ASSIGN both BLOCK EX 60 => OK
		CL.ASSIGN stays PLAN max => OK
		CL.CHARGE stays api 10 => *
		CL.ASSIGN left PLAN max => OK
		CL.CHARGE left api 10 => *
		CL.ASSIGN left PLAN pro => OK
		CL.ASSIGN trying PLAN max => OK
		CL.ASSIGN trying PLAN pro EX 60 => OK`)
	for filter, inUsage := range map[string]string{
		"EXEMPT": `"exempt" 1`, "BLOCKED": `"blocked" 1`, "PLAN max": `["plan" "max"`, "USED 100": `"limit" 10 "used" 10`,
	} {
		var want []string
		for _, id := range []string{"both", "exempt", "left", "stays", "trying"} {
			if strings.Contains(c.run("CL.USAGE "+id), inUsage) {
				want = append(want, id)
			}
		}
		if got := strings.Join(scanAllIdentities(c, filter), " "); len(want) != 1 || got != want[0] {
			t.Errorf("%s lists %s, and CL.USAGE has %v", filter, got, want)
		}
	}
}
