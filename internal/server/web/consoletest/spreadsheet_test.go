package consoletest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// awkwardIDs returns IDs that a spreadsheet may take for a number, a date, a truth value or a formula, or may split.
func awkwardIDs(t *testing.T) []string {
	ids := []string{
		"acme", "1042", "cus_007", "ann@example.test", "550e8400-e29b-41d4-a716-446655440000",
		"0", "7", "007", "+4915112345678", "-100123", "1.10", "1,10", "1e5", "1E5", "0x1F", "1 000", "50%", "$5", "5 €", "(1)", "1/2", "１２",
		"99999999999", "123456789012", "12345678901234567891", "1000000000000000000000000", "10.100.100.100",
		"2026-12-28", "12/28/26", "28.12.26", "3-4", "MAR1", "Jan 5", "mai-26", "may", "12:30", "1 PM", "2026-12-28T10:00:00",
		"TRUE", "true", "False", "wahr", "vrai", "NaN", "INF", "NULL", "#N/A",
		"=1+1", "-A1", "+A1", "@SUM(A1)", "'007", "'a", "'=1+1", `="a"`, "＝1", " =1", "\t=1", "a;=1+1", "a,=1+1", `a",=1+1,"`, `a";=1+1`,
		"", " ", " a", "a ", "a  b", "a\nb", "a\r\nb", `"a"`, `a\`, "Zoë", "日本", "שלום", "a\u00a0b", "\u200ba", "a\ufffd", "id:\xff", "🙂",
	}
	seed := testenv.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	parts := strings.Split(`0|1|12|2026|e|E|-|+|.|,|:|/| |_|@|=|'|"|;|%|\|T|am|mar|Dec|true|é`, "|")
	for range 1000 {
		id := ""
		for range 1 + random.IntN(5) {
			id += parts[random.IntN(len(parts))]
		}
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// convert has LibreOffice open a file and save it in another format, and returns the result.
func convert(t *testing.T, profile, name string, content []byte, arguments ...string) []byte {
	t.Helper()
	path, out := filepath.Join(t.TempDir(), name), t.TempDir()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	arguments = slices.Concat([]string{"--headless", "-env:UserInstallation=file://" + profile}, arguments, []string{"--outdir", out, path})
	output, err := testenv.Command("soffice", arguments...).CombinedOutput()
	saved, _ := filepath.Glob(filepath.Join(out, "*")) // the pattern is valid
	if err != nil || len(saved) != 1 {
		t.Fatalf("soffice %q saved %q: %v\n%s", arguments, saved, err, output)
	}
	if content, err = os.ReadFile(saved[0]); err != nil {
		t.Fatal(err)
	}
	return content
}

// TestIDsSurviveLibreOffice downloads a list, changes every plan in a spreadsheet, and syncs the saved file.
// Each customer gets the new plan, and no cell becomes a formula.
func TestIDsSurviveLibreOffice(t *testing.T) {
	testenv.SkipUnlessAll(t)
	if _, err := exec.LookPath("localc"); err != nil {
		t.Skip("needs LibreOffice Calc, which the stage spreadsheet installs") // .ci/run looks for this text
	}
	t.Parallel()
	s := startServer(t, policyFileWith(t, "api month 5/month\napi:old month 6/month\napi:new month 7/month", withMetrics(t)))
	c, ids, profile := dial(t, s), awkwardIDs(t), t.TempDir()
	cycles := []string{"15", "1@Europe/Berlin", "15T18:30:07", "2T06:30@Asia/Tokyo"}
	for i, id := range ids {
		c.do("CL.ASSIGN", id, "PLAN", "old")
		c.do("CL.ASSIGN", id, "CYCLE", cycles[i%len(cycles)])
	}
	p := openConsole(t, s)
	p.list("", " customers.")
	_, download := p.downloadFile()

	// The options of LibreOffice's filter are the separators, the quote, UTF-8, the first line, the columns' formats,
	// the language, whether quoted cells are text, and whether to detect dates and other special numbers.
	for name, options := range map[string]struct{ open, save string }{
		"the dialog's defaults":  {"44/59/9,34,76,1,,1033,false,false", "44,34,76"},
		"English, with dates":    {"44,34,76,1,,1033,false,true", "44,34,76"},
		"German, with semicolon": {"44/59,34,76,1,,1031,false,true", "59,34,76"},
		"French, with tabs":      {"44,34,76,1,,1036,false,true", "9,34,76"},
	} {
		sheet := convert(t, profile, "list.csv", download, "--infilter=CSV:"+options.open, "--convert-to", "fods")
		if _, formula, found := bytes.Cut(sheet, []byte("table:formula=")); found {
			t.Errorf("%s: a cell has the formula %.40s", name, formula)
		}
		sheet = bytes.ReplaceAll(sheet, []byte("<text:p>old<"), []byte("<text:p>new<"))
		saved := convert(t, profile, "list.fods", sheet, "--convert-to", "csv:Text - txt - csv (StarCalc):"+options.save)
		expectSync(t, s, saved, fmt.Sprintf("%d changed, 0 unchanged", len(ids)))
		for i, id := range ids {
			usage := c.do("CL.USAGE", id)
			if !strings.Contains(usage, `"value" "new"`) || !strings.Contains(usage, `"value" "`+cycles[i%len(cycles)]+`"`) {
				t.Errorf("%s: %q lacks the new plan or its billing day: %.300s", name, id, usage)
			}
			c.do("CL.ASSIGN", id, "PLAN", "old")
		}
	}
}
