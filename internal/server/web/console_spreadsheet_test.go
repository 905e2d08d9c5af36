package web

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

func TestSpreadsheetText(t *testing.T) {
	for _, plain := range []string{
		"acme", "Zoë 日本", "customer-8000", "cus_00123", "ann@example.test", "a,b", `a"b`, "a;b", `CORP\nancy`, "_a", "(1)",
		"550e8400-e29b-41d4-a716-446655440000", "1042", "007", "1234567890123456789", "10.0.0.1", "+4915112345678", "-100123",
		"2026-12-28", "MAR1", "TRUE",
	} {
		if got := spreadsheetText(plain); got != plain {
			t.Errorf("%q became %s", plain, got)
		}
	}
	for _, awkward := range []string{
		"", "=1+1", "+1+1", "-1+1", "-A1", "@SUM(A1)", "\t=1", "\r=1", " =1", "＝1", `"a"`, `="a"`, "a;=1+1", `a; "=1+1"`, `=a\;`,
		"#N/A", "1.23E+15", "1,000", "NULL", "a\ufffd", "a\nb", "a\x00", "id:\xff", "a ",
	} {
		got := spreadsheetText(awkward)
		if back, err := describe.ParseName(got); !strings.HasPrefix(got, `"`) || strings.ContainsAny(got, ";\t\r\n\x00") || err != nil || back != awkward {
			t.Errorf("%q became %s", awkward, got)
		}
	}
}
