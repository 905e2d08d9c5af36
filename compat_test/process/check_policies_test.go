package process_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/compat_test/internal/harness"
	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

func TestCheckAgainst(t *testing.T) {
	testenv.SkipUnlessAll(t)
	t.Parallel()
	dir := t.TempDir() + string(filepath.Separator)
	for name, content := range map[string]string{
		"old": "api month 5/month\n", "raised": "api month 9/month", "renamed": "api monthly 5/month\n",
		"zero": "api month 0/month\n", "faulty": "api month\n", "data": "REDIS0011",
		"cell.conf": "\ufeff# ours\r\n\r\nrequirepass secret\r\n", "named-so": "timeout month 5/month\n",
	} {
		if err := os.WriteFile(dir+name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const gone = "warning: @renamed: the limit api month is gone"
	for _, c := range []struct {
		args           string // @ stands for the folder
		code           int
		stdout, stderr string
	}{
		{"@renamed", 0, "@renamed: 1 policies, 0 plans, digest ", ""},
		{"@faulty", 1, "@faulty:1: a line needs", "1 of the files can't be loaded"},
		{"@cell.conf", 1, "Check it with: cellserver check --config @cell.conf", "1 of the files can't be loaded"},
		{"@cell.conf --against @old", 1, "", "cellserver check --config @cell.conf"},
		{"@named-so", 0, "@named-so: 1 policies", ""},
		{"@raised --against @old", 0, "warning: @raised:1: the file does not end with a newline", ""},
		{"@renamed --against @old", 1, gone, "compared with @old, something vanishes"},
		{"@zero --against @old", 1, "from 5/month to 0/month, so it refuses every call", "locks callers out"},
		{"--against @old @renamed", 1, gone, "compared with @old"},
		{"--against=@old @renamed", 1, gone, "compared with @old"},
		{"@old --against", 1, "", "--against needs a value"},
		{"--against @old", 1, "", "compares two policy files"},
		{"@old @raised --against @old", 1, "", "compares two policy files"},
		{"@old --against @absent", 1, "", "cannot compare with the old file: open @absent"},
		{"@old --against @faulty", 1, "", "cannot compare with the old file: @faulty:1: a line needs"},
		{"@faulty --against @old", 1, "", "@faulty:1: a line needs"},
		{"@old --against @data", 1, "", "@data is a snapshot"},
		{"@data --against @old", 1, "", "@data is a snapshot"},
	} {
		args := []string{"check"}
		for arg := range strings.FieldsSeq(c.args) {
			args = append(args, strings.ReplaceAll(arg, "@", dir))
		}
		has := func(got, want string) bool {
			return strings.Contains(strings.ReplaceAll(got, dir, "@"), want) && (got == "") == (want == "")
		}
		if code, stdout, stderr := harness.ExitCode(t, args...); code != c.code || !has(stdout, c.stdout) || !has(stderr, c.stderr) {
			t.Errorf("%s: %d, %q, %q", c.args, code, stdout, stderr)
		}
	}
}
