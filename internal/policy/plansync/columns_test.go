package plansync

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestChoiceOfColumns(t *testing.T) {
	for _, c := range []struct{ file, columns, want string }{
		{"customer_id,plan\na,pro\n", "", "a=pro"},
		{"Customer ID;Plan Name;Billing-Day;timeZone\na;pro;15;Asia/Tokyo\n", "", "a=pro,15@Asia/Tokyo"},
		{"Title\naccount_id,billing_cycle_anchor\na,2026-01-15\n", "", "a=15"},
		{"user_id,customer_id,tier\nu,a,pro\n", "", "a=pro"},
		{"customer_id,plan,timezone\na,pro,nowhere\n", "", "a=pro"},
		{"Nr,Tarif,Tag\na,pro,3\n", "id=nr|PLAN=Tarif", "a=pro"},
		{"customer_id,plan,billing_cycle\na,pro,monthly\n", "cycle=", "a=pro"},
		{"plan_name,tier\na,pro\n", "id=plan_name", "a=pro"},
		{"customer_id,Stra\xdfe,plan\na,M\xfcller\x92s,pro\n", "", "a=pro"},
		{"customer_id,plan,note,note\na,pro,x,y\n", "", "a=pro"},

		// With id, and plan or cycle, no other name for these counts unless it is given.
		{"id,Customer ID,plan,billing day,timezone\n1,a,pro,15,UTC\n", "", "1=pro"},
		{"id,tier,cycle,zone\n1,pro,15,UTC\n", "", "1=15@UTC"},
		{"id,plan,cycle,timezone\nc1,pro,15,Europe/Berlin\n", "", "c1=pro,15@Europe/Berlin"},
		{"id,plan,cycle,zone\nc1,pro,15,eu-west\n", "zone=", "c1=pro,15"},
		{"customer,tier\nid,plan\n1,pro\n", "", "1=pro"},
		{"id,plan,cycle\na,NULL,\\N\nb,pro,null\n", "", "a=, b=pro,"},
		{"Exported,,2026-01-02\nid,plan,cycle\n1,pro,3\n", "", "1=pro,3"},
		{"id,Customer ID,plan,billing day,timezone\n1,a,pro,15,UTC\n", "id=Customer ID", "a=pro"},
		{"id,Customer ID,plan,billing day,timezone\n1,a,pro,15,UTC\n", "cycle=billing day|zone=timezone", "1=pro,15@UTC"},

		// The console's downloads, of today and of 0.5.0.
		{"\ufeffid,plan,cycle,temporary plan,state,note,used: api month\r\n1042,,15@UTC,pro,,,7\r\n", "", "1042=,15@UTC"},
		{"\ufeffid,plan in force,billing day,state,note,used: api month\r\n\"\"\"1042\"\"\",pro,15@UTC,,,7\r\n", "", "1042=pro,15@UTC"},
	} {
		if got, err := read(c.file, strings.FieldsFunc(c.columns, isBar)...); got != c.want || err != nil {
			t.Errorf("%q with %q: %q, %v, want %s", c.file, c.columns, got, err, c.want)
		}
	}
}

func isBar(r rune) bool { return r == '|' }

func TestFaultsOfColumns(t *testing.T) {
	for _, c := range []struct{ file, columns, want string }{
		{"Nr,Tarif\n", "", "--column id=NAME"},
		{plain, "id", "want id, plan, cycle or zone"},
		{plain, "name=id", "want id, plan, cycle or zone"},
		{plain, "id=", "the id needs a column"},
		{plain, "plan=a|plan=b", "given twice"},
		{plain, "zone=tz", `line 1: no column is called "tz"`},
		{plain, "id=plan|plan=plan", "cannot be both the id and the plan"},
		{plain, "plan=|cycle=", "none for the plan and the cycle"},
		{plain, "plan=id", "no column for the id"},
		{"id,plan,tz\n", "zone=tz", "--column cycle=NAME"},
		{"customer_id,plan,Customer_ID\n", "", `two columns are called "customer_id"`},
		{"a,pro,2026-01-15\ncustomer_id,plan,cycle\n", "", "stands above the header"},
		{"customer_id,cycle,tz\na,15,", "", `the file ends where the zone of "a" would stand`},
		{"customer_id,plan\n\"\"\"m\xfcller\"\"\",pro\n", "", "neither UTF-8 nor UTF-16"},
		{"id,plan,cycle,note\na,(unknown),(unknown),the usage is missing: down\n", "", `no plan "(unknown)"`},
		{"id,plan in force,billing day,state,note\na,,,,the usage is missing: down\n", "", `line 2: the console could not read "a"`},
	} {
		if _, err := read(c.file, strings.FieldsFunc(c.columns, isBar)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with %q: %v, want %s", c.file, c.columns, err, c.want)
		}
	}
}

func TestColumnsAreNamed(t *testing.T) {
	const header = "id,Customer ID,plan,,billing day,timezone,Stra\xdfe\x1b\n"
	for want, given := range map[string]Columns{
		`columns used: "id" as the id, "plan" as the plan
columns ignored: "Customer ID", "billing day", "timezone", "Stra\xdfe\x1b"
note: the id is taken from "id", not from "Customer ID"; to change that, add --column 'id=Customer ID'
note: "billing day" is ignored; to use it as the cycle, add --column 'cycle=billing day'
note: "timezone" is ignored; to use it as the zone, add --column 'zone=timezone'`: nil,
		`columns used: "Customer ID" as the id, "plan" as the plan, "billing day" as the cycle
columns ignored: "id", "timezone", "Stra\xdfe\x1b"`: {"id": "customer id", "cycle": "billing day", "zone": ""},
	} {
		table, err := tableOf(header, given)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(table.describeColumns(given), "\n"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func manual(t *testing.T) string {
	page, err := os.ReadFile("../../../docs/how-to/sync.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestBillingDays(t *testing.T) {
	cases := [][]string{
		{"15", "Europe/Berlin", "15@Europe/Berlin"},
		{"2026-01-15T23:30:00Z", "Europe/Berlin", "15T23:30@UTC"},
		{"2026-01-15T23:00:00Z", "Europe/Berlin", "16@Europe/Berlin"},
		{"2026-01-15T23:30:00Z@Europe/Berlin", "", "16T00:30@Europe/Berlin"},
		{"2026-01-15 00:30:00.123456+01", "", "14T23:30@UTC"},
		{"2026-01-15 00:30:00+01", "UTC", "14T23:30@UTC"},
		{"2026-01-31T20:00-0530", "Asia/Kolkata", "1T01:30@UTC"},
		{"2026-03-01 02:00:00 UTC@America/New_York", "", "28T21:00@America/New_York or later"},
		{"2026-01-15", "Pacific/Honolulu", "15@Pacific/Honolulu"},
		{"15@UTC", "UTC", "15@UTC"},
		{"1768501807999", "", "15T18:30:07@UTC"},
		{"2026-01-15 18:30:07.9", "", "15T18:30:07"},
		{"3/14/2026 12:00:01 AM", "", "14T00:00:01"},
		{"2026-03-01T00:00:00+01:00", "", "1"},
		{"15T18:30:00@UTC", "", "15T18:30@UTC"},
		{"05T00:00", "Asia/Tokyo", "5@Asia/Tokyo"},
		{"15T24:00", "", `the cycle "15T24:00" is invalid`},
		{"2026-02-28", "", "28 or later"},
		{"2028-02-28", "", "28"},
		{"2028-02-29", "", "29 or later"},
		{"2026-04-30", "", "30 or later"},
		{"2026-03-31", "", "31"},
		{"2026-02-30", "", "is not a day"},
		{"2026-01-15T25:00:00Z", "", "is not a day"},
		{"2026/03/04", "", "4"},
		{"4 Mar 2026", "", "4"},
		{"04.03.2026", "", "4"},
		{"March 4, 2026", "", "4"},
		{"04-MAR-2026", "", "4"},
		{"04/04/2026", "", "4"},
		{"1772582400", "", "4"},
		{"1772582400000", "", "4"},
		{"20260304", "", "4"},
		{"1772582400", "America/New_York", "4@UTC"},
		{"3/14/2026 11:30 PM UTC", "Asia/Tokyo", "14T23:30@UTC"},
		{"14/03/2026", "NULL", "14"},
		{"04/03/2026", "", "may begin with the day or with the month"},
		{"04-03-2026", "", "may begin with the day or with the month"},
		{"04.03.26", "", "is not a day"},
		{"2026030412", "", "is not a day"},
		{"15@", "", "unknown time zone"},
		{"15", "+01:00", `the time zone "+01:00" is unknown`},
		{"15@UTC", "Asia/Tokyo", "has another time zone"},
	}
	shown := regexp.MustCompile("(?m)^\\| `(\\d.*?)` \\| `?(.*?)`? ?\\| `(.*)` \\|$").FindAllStringSubmatch(manual(t), -1)
	if len(shown) < 4 {
		t.Errorf("the manual has %d examples", len(shown))
	}
	for _, row := range shown {
		cases = append(cases, row[1:])
	}
	for _, c := range cases {
		got, mayBeLater, err := parseCycle(c[0], c[1])
		if mayBeLater {
			got += " or later"
		}
		wantsFault := c[2][0] > '9'
		if wantsFault && (err == nil || !strings.Contains(err.Error(), c[2])) || !wantsFault && got != c[2] {
			t.Errorf("%q in %q: %q, %v, want %s", c[0], c[1], got, err, c[2])
		}
	}
}
