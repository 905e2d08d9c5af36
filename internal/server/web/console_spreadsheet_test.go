package web

import (
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/policy/describe"
)

func TestSpreadsheetText(t *testing.T) {
	for _, plain := range []string{
		"acme", "acme-corp", "Acme Corp", "example.test", "cus_00123", "ann+1@example.test", "15@Europe/Berlin",
		"550e8400-e29b-41d4-a716-446655440000", "0", "1042", "99999999999",
	} {
		if got := spreadsheetText(plain); got != plain {
			t.Errorf("%q became %s", plain, got)
		}
	}
	for _, awkward := range []string{
		"", "=1+1", "+1+1", "-1+1", "-A1", "@SUM(A1)", "\t=1", "\r=1", " =1", "＝1", `"a"`, `="a"`, "a;=1+1", `a; "=1+1"`, `=a\;`,
		"#N/A", "1.23E+15", "1,000", "NULL", "a\ufffd", "a\nb", "a\x00", "id:\xff", "a ",
		"007", "+4915112345678", "-100123", "1.10", "1e5", "100000000000", "12345678901234567891", "10.100.100.100", "(1)", "'a", "-a_b",
		"2026-12-28", "MAR1", "R100", "12:30", "15T18:30", "TRUE", "Wahr", "истина", "１２",
	} {
		got := spreadsheetText(awkward)
		if back, err := describe.ParseName(got); !strings.HasPrefix(got, `"`) || strings.ContainsAny(got, ";\t\r\n\x00") || err != nil || back != awkward {
			t.Errorf("%q became %s", awkward, got)
		}
	}
}
