package acl

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/internal/sys/textfile"
)

// loadText returns a store that has tried to load a file with the content, and the file's path.
func loadText(t *testing.T, content string) (*Store, string, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "users.acl")
	write(t, path, content)
	s := newStore()
	_, err := s.Load(path)
	return s, path, err
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	const plain = "user app on >x ~a* +get (+set ~b)\nuser default on >x ~* +@all\n"
	const commented = "# user default on nopass\n\n  #ours\n" + plain + "# end"
	want := []string{
		"user app on #" + hashOfX + " ~a* resetchannels -@all +get (~b resetchannels -@all +set)",
		"user default on #" + hashOfX + " ~* resetchannels +@all",
	}
	for name, content := range map[string]string{
		"comments":              commented,
		"BOM":                   textfile.BOM + plain,
		"concatenated":          strings.ReplaceAll(plain, "user", textfile.BOM+"user"),
		"CRLF":                  textfile.BOM + strings.ReplaceAll(commented, "\n", "\r\n"),
		"CR":                    strings.ReplaceAll(plain, "\n", "\r"),
		"CR with comments":      strings.ReplaceAll(commented, "\n", "\r"),
		"LFCR":                  strings.ReplaceAll(commented, "\n", "\n\r"),
		"tabs":                  strings.ReplaceAll(commented, " ", "\t"),
		"tabs after a password": strings.Replace(plain, ">x ~* +@all", ">x\t~*\t+@all", 1),
		"columns":               strings.ReplaceAll(plain, " ", "   "),
		"capitals":              strings.ReplaceAll(plain, "user", "USER"),
		"Valkey":                strings.ReplaceAll(plain, "+", "alldbs +"),
	} {
		if s, _, err := loadText(t, content); err != nil || !slices.Equal(s.List(), want) {
			t.Errorf("%s: %v, %q", name, err, s.List())
		}
	}
}

// TestOddUsersKeepTheirMeaning has lines that release 0.2.0 opens with these names and passwords.
func TestOddUsersKeepTheirMeaning(t *testing.T) {
	for _, row := range []struct{ name, password string }{
		{"u", "#a#b"}, {"u", "a\u00a0b"}, {"u", "a\u00a0~*"}, {"u", "a\tb"}, {"u", "a\t"}, {"u", "a\rb"}, {"u", `"a"`}, {"u", "caf\xe9"},
		{"", "a"}, {"#u", "a"}, {"Jean\u00a0Luc", "a"}, {"log\u00a0on", "a"}, {"off", "a"},
	} {
		s, path, err := loadText(t, "user "+row.name+" on >"+row.password+" +get\n")
		if err == nil {
			err = s.Save(path)
		}
		if err == nil {
			_, err = s.Load(path)
		}
		if err == nil {
			_, err = s.Authenticate(row.name, []byte(row.password))
		}
		if err != nil {
			t.Errorf("%q: %v", row, err)
		}
	}
}

// TestErrorsNameTheCause holds for a line of an ACL file and for the same line in redis.conf.
func TestErrorsNameTheCause(t *testing.T) {
	for line, want := range map[string]string{
		"user default on >hunter2 # the admin": "A comment needs a line of its own",
		"user default on >x #old: >hunter2":    "A comment needs a line of its own",
		"user default on\u00a0>hunter2":        "no-break space",
		"user default on +get\u00a0>hunter2":   "no-break space",
		"user default\u00a0on\u00a0>hunter2":   "no-break space",
		"user default\xa0on >hunter2":          "no-break space",
		"user \u00a0default on >hunter2":       "no-break space",
		"user default\u200b on >hunter2":       "invisible character",
		"user app\u00a0on >hunter2":            "no-break space",
		"user app on hunter2":                  "Syntax error",
		"user app on >my hunter2":              "Syntax error",
		"user app on <hunter2":                 "does not exist",
		"user app on #hunter2":                 "password hash",
		"user app on (+gte >hunter2)":          "'(+gte (redacted)'",
		"user app on (>hunter2":                "Unmatched parenthesis",
		"user app on >hunter2 +@all -flushal":  "'-flushal'",
		"user app on >hunter2 db=0,1":          "'db=0,1': cellserver cannot restrict",
	} {
		_, _, inFile := loadText(t, line)
		words := strings.Split(line, " ")
		_, inConfig := newStore().Define([]Definition{{words[1], words[2:]}})
		for _, err := range []error{inFile, inConfig} {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%q: %v", line, err)
			}
		}
	}
	for content, want := range map[string]string{
		"\xff\xfeu\x00s":                   "line 1 has half a UTF-16 character (0x73)",
		"#\x00\n\x00u\x00":                 ":2 has a zero byte, as in UTF-16 without a byte order mark, in column 1",
		"#\x00\r\x00u\x00":                 ":2 has a zero byte",
		"# ours\nu\x00s\x00e\x00r\x00":     ":2 has a zero byte",
		"user a >caf\xe9\nuser b \x96@all": ":2 has a byte that is not UTF-8 (0x96) in column 8",
	} {
		if _, _, err := loadText(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", content, err, want)
		}
	}
}

func TestStrayWordIsNamedOnce(t *testing.T) {
	for line, want := range map[string]string{
		"user app on >hunter2 ~* get set":       "'get' in word 4 after the name",
		"user app on >hunter2 ~* @read":         "'@read' in word 4",
		"user app on >hunter2 +get *":           "'*' in word 4",
		"user app on (+get ~a) allkey":          "'allkey' in word 4",
		"user app onn >hunter2":                 "'onn' in word 1",
		"user app on user bob on >hunter2":      "'user' in word 2",
		"user app on %X~a":                      "'%X~a' in word 2",
		"user app on ~* hunter2":                "no rule in word 3",
		"user app on >x ~* hunter2 hunter2":     "no rule in word 4",
		"user app on >my %hunter2":              "no rule in word 3",
		"user app on >my get hunter2":           "no rule in word 3",
		"user app on (+get hunter2)":            "word 2",
		"user app on (+get >hunter2) +set oops": "word 2",
	} {
		_, _, err := loadText(t, line)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") ||
			strings.Count(err.Error(), "Syntax error") != 1 {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestSaveKeepsComments(t *testing.T) {
	const before = "# ours\nuser\tzoe on\n\n# gone\nuser bob on\n  # the admin\nuser default off\n# end"
	const after = "# ours\nuser zoe on resetchannels -@all\n\n# gone\n  # the admin\nuser default off resetchannels -@all\n# end\n" +
		"user ann off resetchannels -@all\n"
	for _, end := range []string{"\n", "\r\n", "\r"} {
		s, path, err := loadText(t, textfile.BOM+strings.ReplaceAll(before, "\n", end))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Delete([]string{"bob"}); err != nil {
			t.Fatal(err)
		}
		if err := s.SetUser("ann", nil); err != nil {
			t.Fatal(err)
		}
		err = s.Save(path)
		if got, _ := os.ReadFile(path); err != nil || string(got) != after {
			t.Errorf("%q: %v, %q", end, err, got)
		}
	}
}
