package limitstate

import (
	"bytes"
	"testing"
)

func TestTimeOfBillingDayIsStoredApart(t *testing.T) {
	const timed, day = "15T18:30@Asia/Tokyo", "15@Asia/Tokyo"
	all := []Assignment{{[]byte("p"), []byte("pro"), Lasting}, {[]byte(CycleSubject), []byte(timed), Lasting}}
	value, _ := EncodeAssignments(all)
	if want := "\xce\x11A\x01" + "\x00\x01c\x0d" + day + "\x00\x01m\x13" + timed + "\x00\x01p\x03pro"; string(value) != want || CountStored(all) != 3 {
		t.Fatalf("stored %q and counted %d, want %q and 3", value, CountStored(all), want)
	}
	// Release 1.0.0 changes only the day.
	for stored, want := range map[string]string{day: timed, "15": "15", "1@Asia/Tokyo": "1@Asia/Tokyo", "15@UTC": "15@UTC"} {
		changed := bytes.Replace(value, []byte("\x0d"+day), append([]byte{byte(len(stored))}, stored...), 1)
		if got, err := DecodeAssignments(nil, changed, 0); err != nil || len(got) != 2 || string(got[0].Value) != want {
			t.Errorf("with the day %s: decoded %v, %v; want %s and the plan", stored, got, err, want)
		}
	}
}

// timeWithoutDay is what release 1.0.0 leaves in a value when it removes a billing day that has a time.
const timeWithoutDay = "\x00\x01m\x0815T18:30"

func TestTimeWithoutBillingDayIsNoAssignment(t *testing.T) {
	if got, err := DecodeAssignments(nil, []byte("\xce\x11A\x01"+timeWithoutDay), 0); err != nil || len(got) != 0 {
		t.Errorf("decoded %v, %v; want no assignment and no error", got, err)
	}
}
