package config

import (
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/cellserver/cellserver/internal/sys/textfile"
	"github.com/cellserver/cellserver/resp"
)

const plainFile = "# ours\n\ntimeout 30\n#keep\nrequirepass hunter2\nsave 60 1\n"

// everyWayIn reads content as the main file, as an included one and from standard input.
func everyWayIn(t *testing.T, content string, check func(c *Config, err error)) {
	t.Helper()
	check(load(t, content))
	check(load(t, "include "+resp.Quote(write(t, t.TempDir(), "included.conf", content))))
	c := Default()
	err := c.Load([]string{"-"}, strings.NewReader(content))
	check(&c, err)
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	for name, content := range map[string]string{
		"BOM":                  textfile.BOM + plainFile,
		"concatenated":         textfile.BOM + strings.Replace(plainFile, "requirepass", textfile.BOM+"requirepass", 1),
		"CRLF":                 strings.ReplaceAll(plainFile, "\n", "\r\n"),
		"converted twice":      strings.ReplaceAll(plainFile, "\n", "\r\r\n"),
		"LFCR":                 strings.ReplaceAll(plainFile, "\n", "\n\r"),
		"CR":                   strings.ReplaceAll(plainFile, "\n", "\r"),
		"CR and BOM":           textfile.BOM + strings.ReplaceAll(plainFile, "\n", "\r"),
		"CR, then LF":          strings.ReplaceAll(plainFile, "\n", "\r") + "hz 10\n# more\n",
		"one CR":               strings.Replace(plainFile, "keep\n", "keep\r", 1),
		"CR after many words":  "bind 127.0.0.1\rrequirepass hunter2\rtimeout 30\r",
		"CR after ignored one": "lua-replicate-commands yes\rrequirepass hunter2\rtimeout 30\r",
		"tabs":                 strings.ReplaceAll(strings.ReplaceAll(plainFile, " ", "\t"), "\n", "\t\n\t"),
		"UTF-16LE":             inUTF16(textfile.BOM+plainFile, false),
		"UTF-16BE":             inUTF16(textfile.BOM+plainFile, true),
		"Latin-1":              "# caf\xe9\xa0\n" + plainFile,
	} {
		everyWayIn(t, content, func(c *Config, err error) {
			if err != nil || c.RequirePass != "hunter2" || c.TimeoutSeconds != 30 || len(c.Warnings) > 0 {
				t.Errorf("%s: %v, password %q, timeout %d, warnings %q", name, err, c.RequirePass, c.TimeoutSeconds, c.Warnings)
			}
		})
	}
}

func inUTF16(text string, bigEndian bool) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		if bigEndian {
			unit = unit<<8 | unit>>8
		}
		b = append(b, byte(unit), byte(unit>>8))
	}
	return string(b)
}

func TestErrorsNameTheCause(t *testing.T) {
	const secret = "requirepass hunter2\r\n"
	for content, want := range map[string]string{
		inUTF16(plainFile, false):                 "line 2\n>>> '(redacted)'\n" + errBadDirective.Error() + "; the line has a zero byte",
		inUTF16(secret, true):                     "zero byte, as in UTF-16 without a byte order mark, in column 1",
		inUTF16(textfile.BOM+secret, false) + "#": "line 2 has half a UTF-16 character (0x23)",
		"requirepass \x93a hunter2\x94":           "a byte that is not UTF-8 (0x93) in column 13",
		"timeout 30 # caf\xe9":                    "a comment needs a line of its own",
		"port 1\n" + inUTF16(secret, false):       "UTF-16", // PowerShell's >>
		"requirepass\u00a0hunter2":                "no-break space (U+00A0) in column 12",
		"requirepass\xa0hunter2":                  "no-break space (byte 0xA0) in column 12",
		" \u00a0requirepass hunter2":              "no-break space (U+00A0) in column 2",
		"\u00a0# requirepass hunter2":             "no-break space (U+00A0) in column 1",
		"timeout 30\u200b":                        "invisible character (U+200B) in column 11",
		"include *.secret\u00a0":                  "no-break space (U+00A0) in column 17",
		"include “*.secret”":                      "typographic quotes",
		"timeout 30 # s":                          "a comment needs a line of its own",
		"save 60 1\t#often":                       "a comment needs a line of its own",
		"requirepass hunter2 # don't tell":        "a comment needs a line of its own",
		"; requirepass hunter2":                   "a comment begins with #",
		"# ours\rrequirpass hunter2\r":            "at line 2\n>>> 'requirpass (redacted)'",
		"port 1\rrequirpass hunter2\r":            "carriage return (CR) in column 7",
		"# ours\r\rport x\rmasterauth hunter2":    "at line 3\n>>> 'port x'",
	} {
		everyWayIn(t, content, func(_ *Config, err error) {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ReplaceAll(err.Error(), "\x00", ""), "hunter2") {
				t.Errorf("%q: %v", content, err)
			}
		})
	}
}

func TestCommentAfterAddresses(t *testing.T) {
	for content, valid := range map[string]bool{
		"bind 127.0.0.1 # local":                         false,
		"bind 127.0.0.1 # local\nport 0":                 true,
		"metrics-bind 127.0.0.1 # local\nmetrics-port 1": false,
		"metrics-bind 127.0.0.1 # local":                 true,
	} {
		c, err := load(t, content)
		if err == nil {
			err = c.Validate()
		}
		if valid != (err == nil) || !valid && !strings.Contains(err.Error(), commentsStandAlone) {
			t.Errorf("%q: %v", content, err)
		}
	}
}

// TestOddPasswordsKeepTheirMeaning has files that release 0.2.0 opens with these passwords.
func TestOddPasswordsKeepTheirMeaning(t *testing.T) {
	for _, row := range []struct {
		content, password string
		warnings          int
	}{
		{"requirepass #a#b\n", "#a#b", 0},
		{"requirepass \"a # b\"\n", "a # b", 0},
		{"requirepass 'a\tb'\n", "a\tb", 0},
		{"requirepass caf\xe9\n", "caf\xe9", 0},
		{`requirepass "a\xc2\xa0"`, "a\u00a0", 0},
		{"requirepass a\u00a0b\n", "a\u00a0b", 1},
		{"requirepass \u00a0a\u00a0\n", "\u00a0a\u00a0", 1},
		{"requirepass " + textfile.BOM + "a\n", textfile.BOM + "a", 1},
		{"requirepass a\x00b\n", "a\x00b", 1},
		{"requirepass \"a\rport 1\"", "a\rport 1", 1},
		{"requirepass\ra\n", "a", 1},
		{"save 60 1\r300 10\nrequirepass a\n", "a", 1},
		{"# pasted\rtext\nrequirepass a\n", "a", 1},
	} {
		c, err := load(t, row.content)
		if err != nil || c.RequirePass != row.password || len(c.Warnings) != row.warnings {
			t.Errorf("%q: %v, password %q, warnings %q", row.content, err, c.RequirePass, c.Warnings)
		}
	}
}

func TestQuotedSecretsGetAWarning(t *testing.T) {
	const ofValue, ofUser = " begins and ends with quotes, which are part of its value", "a password begins and ends with quotes"
	for _, row := range []struct{ content, option, password, warning string }{
		{"requirepass “hunter2”", "", "“hunter2”", "requirepass" + ofValue},
		{`requirepass '"hunter2"'`, "", `"hunter2"`, "requirepass" + ofValue},
		{"", `"hunter2"`, `"hunter2"`, "requirepass" + ofValue},
		{"primaryauth ‘hunter2’", "", "", "primaryauth" + ofValue},
		{"user app on >“hunter2”", "", "", "line 1: " + ofUser},
		{`requirepass "hunter2"`, "", "hunter2", ""},
		{"requirepass “hunter2”", "hunter2", "hunter2", ""},
		{`user app on >"hunter2" ~“x”`, "", "", ""},
		{"syslog-ident “x”", "", "", ""},
	} {
		c, args := Default(), []string{"-"}
		if row.option != "" {
			args = append(args, "--requirepass", row.option)
		}
		err := c.Load(args, strings.NewReader(row.content))
		got := strings.Join(c.Warnings, "\n")
		if err != nil || c.RequirePass != row.password {
			t.Errorf("%q: %v, password %q", row, err, c.RequirePass)
		}
		if !strings.Contains(got, row.warning) || (got == "") != (row.warning == "") || strings.Contains(got, "hunter2") {
			t.Errorf("%q: the warnings are %q", row, got)
		}
	}
}

func TestRewriteKeepsTheForm(t *testing.T) {
	const (
		before = "timeout 30\n# caf\xe9\n\nrequirepass\thunter2\nsave 1 1\n"
		after  = "timeout 5\n# caf\xe9\n\nrequirepass\thunter2\nsave 2 2\nsave 3 3\n\n" + generated + "\nhz 20\n"
	)
	for _, form := range []struct{ bom, end, newEnd string }{
		{textfile.BOM, "\n", "\n"}, {"", "\r\n", "\r\n"}, {textfile.BOM, "\r\n", "\r\n"}, {"", "\r", "\n"},
	} {
		c, err := load(t, form.bom+strings.ReplaceAll(before, "\n", form.end))
		if err == nil {
			err = with(t, c, "timeout", "5", "save", "2 2 3 3", "hz", "20").Rewrite(nil)
		}
		if got, _ := os.ReadFile(c.File); err != nil || string(got) != form.bom+strings.ReplaceAll(after, "\n", form.newEnd) {
			t.Errorf("%q: %v, %q", form, err, got)
		}
	}
}

func TestRewriteOfUTF16(t *testing.T) {
	c, err := load(t, inUTF16(textfile.BOM+plainFile, false))
	if err != nil {
		t.Fatal(err)
	}
	err = with(t, c, "timeout", "5").Rewrite(nil)
	if got, _ := os.ReadFile(c.File); err != nil || string(got) != strings.Replace(plainFile, "timeout 30", "timeout 5", 1) {
		t.Errorf("%v, %q", err, got)
	}
}

func TestRewriteLeavesUnreadableFile(t *testing.T) {
	c, err := load(t, plainFile)
	if err != nil {
		t.Fatal(err)
	}
	saved := inUTF16(textfile.BOM+plainFile, false) + "#"
	if err := os.WriteFile(c.File, []byte(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	err = with(t, c, "timeout", "5").Rewrite(nil)
	if got, _ := os.ReadFile(c.File); err == nil || !strings.Contains(err.Error(), "UTF-16") || string(got) != saved {
		t.Errorf("%v, %q", err, got)
	}
}

// TestRewriteBeforeInclude: a new value holds at the next start, although an included file overrides its line.
func TestRewriteBeforeInclude(t *testing.T) {
	folder := t.TempDir()
	write(t, folder, "more", "requirepass old\nsave 1 1\n")
	c := Default()
	if err := c.Load([]string{write(t, folder, "main", "requirepass older\nsave 2 2\ninclude more\n")}, nil); err != nil {
		t.Fatal(err)
	}
	for _, values := range [][2]string{{"new", "60 1"}, {"newer", ""}, {"newest", "60 1 30 2"}} {
		now := with(t, &c, "requirepass", values[0], "save", values[1])
		if err := now.Rewrite(nil); err != nil {
			t.Fatal(err)
		}
		again := Default()
		err := again.Load([]string{c.File}, nil)
		again.TurnOnDefaultAOF()
		now.TurnOnDefaultAOF()
		if err != nil || len(changed(&again, now)) > 0 {
			t.Error(values, err, changed(&again, now))
		}
	}
}
