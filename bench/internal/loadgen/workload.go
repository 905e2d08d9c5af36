package loadgen

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// KeyNumber stands for the number of a key in the words of a Form. Calls have 12 digits in its place.
const KeyNumber = "############"

// keyUUID stands for a UUID that depends on the key's number. Unlike numbers, two of them have nothing in common.
const keyUUID = "????????-????-????-????-????????????"

// MaxKeys is the most keys that a workload can have.
const MaxKeys = 100_000_000

// A Form is a kind of call.
type Form struct {
	Name  string
	Words []string // the last one is a quantity

	Limit    int64 // as replies have it
	Quantity int64
	Limits   int // in a call of CL.MTHROTTLE; 0 for any other command

	// LongLived says that a bucket gains less than Quantity within an hour.
	LongLived bool

	// Policy is the policy file that a form of CL.CHECK needs. Its two limits are those of Limit and MonthLimit.
	Policy string
}

// MonthLimit is the monthly budget in the form check.
const MonthLimit = 10_000

// Forms returns the usual forms of a call, the plain one first. All keys and identities have 16 bytes,
// except for the UUIDs of the last.
func Forms() []Form {
	const key, tag = "key:" + KeyNumber, "{" + KeyNumber + "}"
	long := func(name, call string) Form {
		return Form{Name: name, Words: strings.Fields(call), Limit: 10_000, Quantity: 1, LongLived: true}
	}
	large := long("numbers", "CL.THROTTLE "+key+" 9999999999 1000000 3600 1000000")
	large.Limit, large.Quantity = 10_000_000_000, 1_000_000
	three := long("three", "CL.MTHROTTLE "+tag+":a 9999 1 3600 1 "+tag+":b 9999 1 3600 1 "+tag+":c 9999 1 3600 1")
	three.Limits = 3
	policy := fmt.Sprintf("load minute 100/1m burst 20\nload month %d/month\n", MonthLimit)
	return []Form{
		long("plain", "CL.THROTTLE "+key+" 9999 1 3600 1"),
		long("pthrottle", "CL.PTHROTTLE "+key+" 9999 1 3600000 1"),
		long("window", "CL.THROTTLE "+key+" WINDOW 10000 31536000 1"),
		long("calendar", "CL.THROTTLE "+key+" WINDOW 10000 DAY@Europe/Berlin 1"), // fails its checks across midnight
		large,
		long("signs", "CL.THROTTLE "+key+" +9999 +1 +3600 +1"),
		long("tag", "CL.THROTTLE "+tag+":a 9999 1 3600 1"),
		three,
		long("increx", "INCREX "+key+" UBOUND 10000 EX 86400 ENX BYINT 1"),
		// A key lives for 60 ms after a call, so most calls create theirs.
		{Name: "per-minute", Words: strings.Fields("CL.THROTTLE " + key + " 15 30 60 1"), Limit: 16, Quantity: 1},
		{Name: "short-lived", Words: strings.Fields("CL.THROTTLE " + key + " 100 1000 60 1"), Limit: 101, Quantity: 1},
		{Name: "check", Words: strings.Fields("CL.CHECK " + key + " load 1"), Limit: 20, Quantity: 1, Policy: policy},
		{Name: "check-uuid", Words: strings.Fields("CL.CHECK " + keyUUID + " load 1"), Limit: 20, Quantity: 1, Policy: policy},
	}
}

// FormNamed returns one of Forms.
func FormNamed(name string) (Form, error) {
	var names []string
	for _, f := range Forms() {
		if f.Name == name {
			return f, nil
		}
		names = append(names, f.Name)
	}
	return Form{}, fmt.Errorf("form %q is none of %s", name, strings.Join(names, ", "))
}

// A Distribution is a way to choose keys.
type Distribution string

// The distributions.
const (
	Uniform Distribution = "uniform"
	Zipf    Distribution = "zipf" // the n-th most popular key has about 1/n of the calls of the first
	Hot     Distribution = "hot"  // one key has all calls
)

// A Workload says what calls to make.
type Workload struct {
	Form         Form
	Keys         int // in all: a call of several limits uses as many of them
	Distribution Distribution
	// Refused is the share of calls, 0 to 1, that ask for more than their limit. Calls on a key that
	// has run out of tokens are refused as well.
	Refused float64
	// Namespace, 0 to 9999, is the first four digits of all key numbers. Long-lived keys of the
	// namespace must not exist yet.
	Namespace int
}

// Validate reports everything that is wrong with the workload.
func (w Workload) Validate() error {
	var errs []error
	if least := max(1, w.Form.Limits); w.Keys < least || w.Keys > MaxKeys {
		errs = append(errs, fmt.Errorf("keys must be between %d and %d", least, MaxKeys))
	}
	if !slices.Contains([]Distribution{Uniform, Zipf, Hot}, w.Distribution) {
		errs = append(errs, fmt.Errorf("distribution %q is none of uniform, zipf, hot", w.Distribution))
	}
	if !(w.Refused >= 0 && w.Refused <= 1) {
		errs = append(errs, errors.New("the share of refused calls must be between 0 and 1"))
	}
	if w.Namespace < 0 || w.Namespace > 9999 {
		errs = append(errs, errors.New("namespace must be between 0 and 9999"))
	}
	return errors.Join(errs...)
}

// String describes the workload for a report.
func (w Workload) String() string {
	text := fmt.Sprintf("%s, %d keys, %s", strings.Join(w.Form.Words, " "), w.Keys, w.Distribution)
	if w.Refused > 0 {
		text += fmt.Sprintf(", %.0f%% refused", 100*w.Refused)
	}
	return text
}
