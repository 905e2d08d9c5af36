package web

import (
	"strings"
	"testing"
)

func TestSpreadsheetText(t *testing.T) {
	for _, plain := range []string{
		"acme", "Zoë 日本", "customer-8000", "user1", "u42", "cus_00123", "ann@example.test", "a,b", `a"b`, `CORP\nancy`, "may",
		"550e8400-e29b-41d4-a716-446655440000",
	} {
		if got := spreadsheetText(plain); got != plain {
			t.Errorf("%q became %s", plain, got)
		}
	}
	for _, awkward := range []string{
		"", "=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", " =1", "＝1", "'a", `"a"`, "#N/A", "(1)", "$5", ".5", "a;=1+1",
		"007", "1234567890123456789", "1.23E+15", "12e3", "1,5", "50%", "1/2", "10.0.0.1", "12:30", "5 pm", "٠٠٧",
		"2026-12-28", "2026-12-28T10:00Z", "MAR1", "september-2", "1-Okt", "2026年12月28日", "R100", "TRUE", "wahr",
		"a\nb", "a\x00", "id:\xff", "a ",
	} {
		got := spreadsheetText(awkward)
		if back, err := unquoteKey(got); !strings.HasPrefix(got, `"`) || strings.ContainsAny(got, "\t\r\n\x00") || err != nil || back != awkward {
			t.Errorf("%q became %s", awkward, got)
		}
	}
}
