// Package notation reads and writes a rule as text, for the policy file, CL.ASSIGN, the console and
// the library:
//
//	100/1m burst 20              a bucket; without burst, the burst is the count
//	5000/1h window               a fixed window; also sliding and log
//	10000/month:15@Europe/Berlin a window of the calendar: day, week, month or year
//
// Those are canonical texts, which every released client reads. Parse also takes the spellings of
// other rate limiters where they have one meaning, such as 200 per day, 10r/s, 1.5k/1h30m and
// 1,000/1mo, and shows the right spelling where they have not. Letter case matters only for M.
//
// Only a policy can have a rule such as 5 concurrent, which ParseInPolicy reads.
//
// The clients for other languages read the same text, and clients/testdata/cases.json has the cases on
// which all must agree.
package notation
