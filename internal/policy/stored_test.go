package policy

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func parsed(t *testing.T, content string) *Set {
	t.Helper()
	set, err := Parse("test", content)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// storedRules each have another counter, or another meaning of it.
var storedRules = []string{
	"100/1m", "60/1m burst 7", "100/1m window", "100/1m sliding", "5/15m log", "0/1h", "unlimited/month", "1M/month", "1M/month:1",
	"9/month:15@Europe/Berlin", "9/day@America/New_York", "3/week", "1/year", "7/1500ms",
}

func TestStoredFormKeepsLinesAndEdits(t *testing.T) {
	const file = `
		jobs     open  2 concurrent lease 1h fail closed
		api      l     %s  ban 1h  fail open
		jobs:pro open  5 concurrent
		api      same  1/1s shadow fail closed
		api:pro  same  2/1s fail local
		api:pro  l     %s
		api:pro  own   1/1d
	`
	for i, before := range storedRules {
		for _, after := range storedRules {
			set := parsed(t, fmt.Sprintf(file, after, before))
			set.Succeed(parsed(t, fmt.Sprintf(file, before, after)), 1_800_000_000_000_000_001+int64(i))
			got, err := ParseStored("copy", set.Stored())
			if err != nil {
				t.Fatalf("%v, of:\n%s", err, set.Stored())
			}
			if asFile := parsed(t, set.Stored()); got.Digest != set.Digest || asFile.Digest != set.Digest {
				t.Errorf("the digest is %s, and %s as a policy file, want %s:\n%s", got.Digest, asFile.Digest, set.Digest, set.Stored())
			}
			for p, policy := range set.Policies {
				for n, want := range policy.lines {
					if l := got.Policies[p].lines[n]; describeEdit(l) != describeEdit(want) || l.Fail != want.Fail {
						t.Errorf("%s comes back as %s with %s, want %s", want, l, describeEdit(l), describeEdit(want))
					}
				}
			}
		}
	}
}

func describeEdit(l *Limit) string {
	f := l.Edit.Former
	if f == nil {
		return "no edit"
	}
	arguments := f.Arguments
	arguments.Calendar = nil // a pointer, whose meaning the suffix shows
	return fmt.Sprint(l.Edit.At, f.Policy, f.Name, f.KeySuffix, f.Rule.Stored(), f.Rule.NamesDay, arguments)
}

func TestDamagedStoredFormIsRefused(t *testing.T) {
	set := parsed(t, "api minute 60/1m\napi month 1000/month\n")
	set.Succeed(parsed(t, "api minute 100/1m burst 20\n"), 1)
	whole := set.Stored()
	damaged := []string{
		strings.Replace(whole, "1000", "100", 1), strings.Replace(whole, "100/1m", "many", 1), strings.Replace(whole, "1970", "x", 1),
		" # since x\n" + whole, "# other limit # since x\n" + whole,
	}
	for end := range len(whole) {
		damaged = append(damaged, whole[:end])
	}
	for _, text := range damaged {
		if _, err := ParseStored("copy", text); err == nil || !strings.HasPrefix(err.Error(), "copy") {
			t.Errorf("%q: got the error %v, want one that names the copy", text, err)
		}
	}
}

func TestStoredFormMayExceedAFile(t *testing.T) {
	text := strings.Repeat("#", MaxFileBytes) + "\n" + parsed(t, "a l 1/1s").Stored()
	if _, err := ParseStored("copy", text); err != nil {
		t.Error(err)
	}
}

func TestWithoutEdits(t *testing.T) {
	set := parsed(t, "a l 1/1m\nb l 1/1m\nb:x l 2/1m\na:y other 2/1m")
	set.Succeed(parsed(t, "a l 9/1m"), 1)
	fresh, err := set.WithoutEdits()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := [][]string{fresh.Lines, fresh.Plans, fresh.Warnings}, [][]string{set.Lines, set.Plans, set.Warnings}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if strings.Contains(fresh.Stored(), sinceMark) || !strings.Contains(set.Stored(), sinceMark) {
		t.Errorf("want an edit only in the second:\n%s%s", fresh.Stored(), set.Stored())
	}
}
