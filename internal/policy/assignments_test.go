package policy

import (
	"regexp"
	"strings"
	"testing"

	"github.com/cellserver/cellserver/gcra"
	"github.com/cellserver/cellserver/internal/policy/policykey"
	"github.com/cellserver/cellserver/internal/rule/limitstate"
	"github.com/cellserver/cellserver/internal/rule/notation"
)

// storedLife has every subject as it is stored, and must stay readable.
const storedLife = "\xce\x11A\x01" + "\x00\x01b\x00" + "\x00\x01c\x1031@Europe/Berlin" + "\x00\x01e\x00" +
	"\x00\x08lapi:day\x0dunlimited/day" + "\x00\x0alapi:first\x090/month:1" + "\x00\x01p\x03pro" +
	"\xe8\x07\x08xapi:log\x063 1000" + "\xe8\x07\x0axapi:month\x03500"

const lifeFile = "api minute 5/1m\napi day 5/day\napi first 5/month\napi log 5/1h log\napi month 5/month\napi:pro month 50/month@Asia/Tokyo\n"

func TestStoredLife(t *testing.T) {
	const lasting = limitstate.Lasting
	api := []byte("API")
	value, _ := limitstate.EncodeAssignments([]limitstate.Assignment{
		{Subject: []byte(ExtraSubject(api, []byte("month"))), Value: []byte("500"), EndMillis: 1000},
		{Subject: []byte(ExtraSubject(api, []byte("log"))), Value: []byte("3 1000"), EndMillis: 1000},
		{Subject: []byte(LimitSubject(api, []byte("first"))), Value: []byte("0/month:1"), EndMillis: lasting},
		{Subject: []byte(LimitSubject(api, []byte("day"))), Value: []byte("unlimited/day"), EndMillis: lasting},
		{Subject: []byte(CycleSubject), Value: []byte("31@Europe/Berlin"), EndMillis: lasting},
		{Subject: []byte(PlanSubject), Value: []byte("pro"), EndMillis: lasting},
		{Subject: []byte(BlockSubject), EndMillis: lasting}, {Subject: []byte(ExemptSubject), EndMillis: lasting},
	})
	as, err := limitstate.DecodeAssignments(nil, value, 0)
	if string(value) != storedLife || err != nil {
		t.Fatalf("%q, %v", value, err)
	}
	set := mustParse(t, lifeFile)
	var got []string
	for _, l := range new(Resolver).Choose(set, set.Policies[0], nil, as, 0).Limits {
		got = append(got, l.KeySuffix, strings.Split(l.Reply, "\r\n")[6])
	}
	want := ":api:minute:5/1m 5/1m :api:day:w/day 43200000000000/day :api:first:w/month 1/month :api:log:l/1h 8/1h log " +
		":api:month:w/month:31@Europe/Berlin 550/month:31@Europe/Berlin"
	if strings.Join(got, " ") != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

// Whatever is stored, an identity keeps all its limits, each can be decided on and found again, and
// replies have rules with a plain count.
func FuzzChoose(f *testing.F) {
	f.Add([]byte(storedLife[4:]))
	f.Add([]byte("\x00\x01c\x0231" + "\x01\x0axapi:month\x139223372036854775807"))
	f.Add([]byte("\x00\x01c\x0a1@UTC log " + "\x01\x08xapi:log\x02-9" + "\x01\x0bxapi:minute\x011"))
	f.Add([]byte("\x00\x01c\x0231" + "\x00\x01m\x0831T18:30" + "\x01\x0axapi:month\x015"))
	set, err := Parse("file", lifeFile)
	if err != nil {
		f.Fatal(err)
	}
	var resolver Resolver
	f.Fuzz(func(t *testing.T, body []byte) {
		as, err := limitstate.DecodeAssignments(nil, append([]byte(storedLife[:4]), body...), 0)
		if err != nil {
			return
		}
		limits := resolver.Choose(set, set.Policies[0], nil, as, 0).Limits
		if len(limits) != len(set.Policies[0].Limits) {
			t.Fatalf("%d limits", len(limits))
		}
		for _, l := range limits {
			const now = 1_800_000_000_000_000_000
			if l.Arguments.HasTAT() {
				err = gcra.Decide(now, now, &l.Arguments, 1, new(gcra.Decision))
			} else {
				_, err = limitstate.Standing(nil, now, &l.Arguments)
			}
			_, _, shape, isCounter := policykey.Split([]byte(l.KeySuffix))
			_, isReadable := LimitOfShape(string(shape))
			sent, parseErr := notation.Parse(strings.Split(l.Reply, "\r\n")[6])
			if err != nil || !isCounter || !isReadable || parseErr != nil || sent.Count == 0 || sent.Unlimited {
				t.Fatalf("%+v: %v, %v", l, err, parseErr)
			}
		}
	})
}

func FuzzCycle(f *testing.F) {
	for _, seed := range []string{"1", "05", "31@utc", "15@europe/berlin", "0", "32", "1@", "1 log", "1@UTC window", "1,0", "1t00:00", "15T18:30:00@utc"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		value, err := ParseCycle(text)
		if err != nil {
			return
		}
		short := strings.TrimLeft(strings.ToUpper(text), "0")
		isAlike := strings.ToUpper(value) == regexp.MustCompile(`T00:00(:00)?(@|$)|(T..:..):00`).ReplaceAllString(short, "$2$3")
		if again, err := ParseCycle(value); err != nil || again != value || !isAlike {
			t.Fatalf("%q is stored as %q, which reads as %q, %v", text, value, again, err)
		}
	})
}
