package plansync

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"
)

func tableOf(content string, given Columns) (*table, error) {
	return readTable(&source{file: strings.NewReader(content)}, given, newGuard(nil))
}

// read returns a file's customers as id=plan,cycle.
func read(content string, columns ...string) (string, error) {
	given := Columns{}
	for _, column := range columns {
		if err := given.Set(column); err != nil {
			return "", err
		}
	}
	t, err := tableOf(content, given)
	if err != nil {
		return "", err
	}
	l, err := t.customers([]string{"pro", "team"}, newGuard(nil))
	var all []string
	for c := range l.all() {
		all = append(all, c.id+"="+strings.Join(c.values, ","))
	}
	return strings.Join(all, " "), err
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

const plain = "id,plan,cycle\nacme,pro,15\nmüller,,1@Europe/Berlin\n007,team,\n"

func TestSpellingsOfOneFile(t *testing.T) {
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	for name, content := range map[string]string{
		"plain":             plain,
		"BOM and CRLF":      "\ufeff" + with("\n", "\r\n"),
		"CR":                with("\n", "\r"),
		"semicolons":        with(",", ";"),
		"tabs":              with(",", "\t"),
		"sep line":          "\ufeffsep=~\r\n" + with(",", "~"),
		"UTF-16LE":          inUTF16(binary.LittleEndian, "\ufeff"+with(",", "\t", "\n", "\r\n")),
		"UTF-16BE":          inUTF16(binary.BigEndian, "\ufeff"+plain),
		"titles":            "Customers; \"all\" of them,,\nExported,2026-01-01,\n\n,,\n" + plain,
		"empty rows":        with("\n", "\n\n,,\n  \n"),
		"padding":           with(",", " , ", "\n", "\u00a0\n"),
		"case":              with("id,plan,cycle", "ID,Plan,CYCLE", "pro", "Pro"),
		"quotes":            with("id,plan", `"id", "plan"`, "acme,pro,15", `"acme","pro","15"`),
		"empty columns":     with("\n", ",,\n"),
		"numbers":           with("15", "15.0", "1@", "01 @ "),
		"text formula":      with("007", `"=""007"""`),
		"console's quotes":  with("007,team", `"""007""","""team"""`, "müller", `"""m\u00fcller"""`),
		"appended twice":    plain + "\ufeff" + plain,
		"no final line end": "cycle,plan,id\n15,pro,acme\n1@Europe/Berlin,,müller\n,team,007",
		"other columns": ",\"a\nb\",cycle,id,plan\n0,\"x;y,\"\"z\"\"\n\",15,acme,pro\n" +
			"1,1.2E+15,1@Europe/Berlin,müller,\n2,,,007,team\n",
	} {
		if got, err := read(content); got != "acme=pro,15 müller=,1@Europe/Berlin 007=team," || err != nil {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestIdentitiesStayAsTheyAre(t *testing.T) {
	for _, id := range []string{
		"ACME", "Smith, \"Jones\" & $Co", "10.100.200.100", "12e45", "1.5", "+4930123", "{a}b", "#7", "id", "1234567890123450",
	} {
		got, err := read(fmt.Sprintf("id,plan\n\"%s\",pro\n", strings.ReplaceAll(id, `"`, `""`)))
		if got != id+"=pro" || err != nil {
			t.Errorf("%s: %q, %v", id, got, err)
		}
	}
	if got, err := read("id,plan\n\"=\"\"1.0\"\"\",pro\n"); got != "1.0=pro" || err != nil {
		t.Errorf("the advice for an id that only looks changed gives %q, %v", got, err)
	}
}

func TestFaults(t *testing.T) {
	for content, want := range map[string]string{
		"":                     "found no header",
		"pro,acme\n":           `the file begins with "pro,acme"`,
		"id,name\nacme,Acme\n": "found no header",
		"PK\x03\x04":           "a workbook",
		inUTF16(binary.LittleEndian, "\ufeff"+plain+"b,pr") + "o":            "has 2 of the header's 3 cells",
		inUTF16(binary.BigEndian, "\ufeffplan,id\npro,a") + "\xd8\x3d\x00\n": "line 2: the id \"a\ufffd\" has lost a character",
		inUTF16(binary.LittleEndian, plain):                                  `line 1: "i\x00d\x00,\x00p\x00l\x00a\x00n\x00,\x00c\x00y\x00c\x00l\x00e\x00" has a zero byte`,
		"\xff\xfe\x00\x00i\x00\x00\x00":                                      "neither UTF-8 nor UTF-16",
		"id,plan,Plan\n":                                                     "line 1: two columns are called \"plan\"",
		"acme,pro\nid,plan\n":                                                `line 1: customer "acme" stands above the header`,
		plain + "m\xfcller,pro,\n":                                           `line 5: the id "m\xfcller" is neither UTF-8 nor UTF-16: save it as`,
		plain + "m\ufffdller,pro,\n":                                         "has lost a character",
		plain + "a\u200bb,pro,\n":                                            "an invisible character (U+200B)",
		plain + "\"a\nb\",pro,\n":                                            `line 5: the id "a\nb" has`,
		plain + ",pro,\n":                                                    "line 5: the id is empty",
		plain + "1.23E+15,pro,\n":                                            `line 5: the id "1.23E+15" looks changed`,
		plain + "\"1,23E+15\",pro,\n":                                        "formatted as text",
		plain + "\"1,234\",pro,\n":                                           "looks changed",
		plain + "1.234.567,pro,\n":                                           "looks changed",
		plain + "1234.0,pro,\n":                                              "looks changed",
		plain + "1-Mar,pro,\n":                                               "looks changed",
		plain + "#N/A,pro,\n":                                                "looks changed",
		plain + "acme,team,15\n":                                             `line 5: customer "acme" has "team,15" here, but "pro,15" on line 2`,
		plain + "b,pr":                                                       `line 5: "b,pr" has 2 of the header's 3 cells`,
		plain + "b,pro,":                                                     `line 5: the file ends where the cycle of "b" would stand`,
		plain + "b,pro,1,x\n":                                                "more than the header's 3 cells",
		plain + "b,\"pro,\nc,pro,\n":                                         "line 5: cell 2 has a stray or unclosed quote",
		plain + "b,gold,\n":                                                  `line 5: the server has no plan "gold": leave the cell empty for no plan, or use one of "pro, team"`,
		plain + "b,pro,0\n":                                                  `line 5: the cycle "0" is not a day`,
		plain + "b,pro,32\n":                                                 "not a day",
		plain + "b,pro,1.000\n":                                              "not a day",
		plain + "b,pro,15.13.2026\n":                                         "not a day",
		`[{"id": "a", "plan": "pro"}]`:                                       "this is JSON",
		"{\n \"data\": []}":                                                  "this is JSON",
		plain + "b,pro,15@Berlin\n":                                          `line 5: the cycle "15@Berlin" has an unknown time zone`,

		"Title\r\n\r\nid,note,plan\r\na,\"two\r\nlines\",pro\r\nb,,gold\r\n": "line 6: the server has no plan",
		plain + "123456789012345000,pro,\n223456789012345000,pro,\n":         `line 6: the id "223456789012345000", like all long numbers`,
		plain + strings.Repeat("b,gold,\n", maxFaults+1):                     "\nand 1 more",
		strings.Repeat("Title\n", maxTitleLines+1) + plain:                   "found no header",
		strings.Repeat("Title\n", maxTitleLines) + plain + "b,gold,\n":       "line 105: ",
	} {
		if _, err := read(content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

// FuzzRead checks that no file causes a panic, and that other line ends do not change what one says.
func FuzzRead(f *testing.F) {
	f.Add(plain)
	f.Add("sep=;\nTitle\n\"ID\";plan\n\"=\"\"1\"\"\";pro")
	f.Add(inUTF16(binary.BigEndian, plain))
	f.Fuzz(func(t *testing.T, content string) {
		want, err := read(content)
		if err != nil || strings.ContainsAny(content, "\r\x00") {
			return
		}
		if got, err := read(strings.ReplaceAll(content, "\n", "\r\n")); got != want || err != nil {
			t.Errorf("with CRLF: %q, %v, want %q", got, err, want)
		}
	})
}

// TestProtectedIDs: an ID in quotes of its own is taken at its word, and any other ID is never decoded.
func TestProtectedIDs(t *testing.T) {
	for cell, want := range map[string]string{
		`"""1000000000000000000000"""`: "1000000000000000000000", `""""""`: "", `"""a\x3bb"""`: "a;b",
		`'007`: `'007`, `a\x3bb`: `a\x3bb`, `=1+1`: `=1+1`, `1.10`: `1.10`, `TRUE`: `TRUE`,
	} {
		if got, err := read("id,plan\n" + cell + ",pro\n"); got != want+"=pro" || err != nil {
			t.Errorf("the cell %s gives %q and %v, want the id %q", cell, got, err, want)
		}
	}
}

// TestHashedID: the console lists a long ID by its hash, with empty cells. A plan in that row would reach another caller.
func TestHashedID(t *testing.T) {
	row := "id,plan\ncl:{abc}(" + strings.Repeat("0f", 24) + "),"
	if _, err := read(row + "\n"); err != nil {
		t.Errorf("the row as it was downloaded gives %v", err)
	}
	if _, err := read(row + "pro\n"); err == nil || !strings.Contains(err.Error(), "write the whole id") {
		t.Errorf("the row with a plan gives %v, want an error that asks for the whole id", err)
	}
}
