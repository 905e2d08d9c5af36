package limitstate

import (
	"fmt"
	"testing"
)

// storedAssignments is a value as it is stored, and must stay readable.
const storedAssignments = "\xce\x11A\x01" + "\x00\x01b\x00" + "\xe8\x07\x01p\x04team" + "\x00\x01p\x03pro"

func TestAssignmentsFormat(t *testing.T) {
	value, end := EncodeAssignments([]Assignment{
		{[]byte("p"), []byte("pro"), Lasting}, {[]byte("p"), []byte("team"), 1000}, {[]byte("b"), nil, Lasting},
	})
	if string(value) != storedAssignments || end != Lasting || !IsAssignments(value) {
		t.Fatalf("%q ends at %d", value, end)
	}
	for now, want := range map[int64]string{999: "b=;p=team;p=pro;", 1000: "b=;p=pro;"} {
		all, err := DecodeAssignments(nil, value, now)
		got := ""
		for _, a := range all {
			got += fmt.Sprintf("%s=%s;", a.Subject, a.Value)
		}
		if got != want || err != nil {
			t.Errorf("at %d: %s, %v", now, got, err)
		}
	}
	for _, damaged := range []string{
		storedAssignments[:4], storedAssignments[:len(storedAssignments)-1], storedAssignments + "\x00\x01p\x00",
		storedAssignments + "\x00\x01a\x00", "\xce\x11A\x02" + storedAssignments[4:],
	} {
		if _, err := DecodeAssignments(nil, []byte(damaged), 0); err == nil || IsAssignments([]byte(damaged)) {
			t.Errorf("%q is accepted", damaged)
		}
	}
}

// A value is either refused, or keeps its meaning when it is written again.
func FuzzAssignments(f *testing.F) {
	f.Add([]byte(storedAssignments[4:]))
	f.Add([]byte("\x00\xff"))
	f.Add([]byte(timeWithoutDay))
	f.Fuzz(func(t *testing.T, body []byte) {
		all, err := DecodeAssignments(nil, append([]byte(storedAssignments[:4]), body...), 0)
		if err != nil || len(all) == 0 { // no assignments are stored as no key
			return
		}
		want := fmt.Sprint(all)
		value, _ := EncodeAssignments(all)
		if again, err := DecodeAssignments(nil, value, 0); err != nil || fmt.Sprint(again) != want || len(all) > MaxAssignments {
			t.Fatalf("%s became %v, %v", want, again, err)
		}
	})
}
