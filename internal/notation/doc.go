// Package notation reads and writes a rule as text, for the policy file, CL.ASSIGN, the console and
// the library:
//
//	100/1m burst 20              a bucket; without burst, the burst is the count
//	5000/1h window               a fixed window; also sliding and log
//	10000/month:15@Europe/Berlin a window of the calendar: day, week, month or year
//
// A period is digits and one of ms, s, m, h and d, or second, minute or hour. Letter case does not
// matter. The clients for other languages read the same text, and clients/testdata/cases.json has the
// cases on which all must agree.
package notation
