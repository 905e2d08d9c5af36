// Package rules turns rule files into limits and stored keys. It does no I/O, except to load time zones.
//
// The files are those of envoyproxy/ratelimit, with two additions: metadata.cellserver on a rule,
// and a check section that makes descriptors from an HTTP request.
// docs/reference/cellgate-rules.md describes both.
//
// [Parse] reads one file, and [Compile] joins files into a [Set], which is immutable. A descriptor
// meets the rule that has as many levels as the descriptor has entries. At each level the exact
// value comes first, then the patterns in the order of the file, then the key alone, and there is
// no going back to a sibling. The cost of a match does not grow with the number of rules.
//
// Rules are matched against values as they are sent. Only then does [Set.Stored] hash credentials and
// turn IPv6 addresses into networks. All that is stored or shown comes from its result.
//
// With USE_CALENDAR_MONTH_RATE_LIMIT, unit: month follows the calendar unless the rule sets a period, a
// calendar or an algorithm other than window. A descriptor's own limit then counts by the calendar
// month if its period is one MONTH, and by the calendar year if it is twelve.
//
// An item of limits inherits the first limit's zone only in the long form. With a rule that names no
// zone, it uses UTC.
//
// In a stored key, separators and bytes other than printable ASCII are percent-encoded. An entry
// whose value equals its key, such as checkout=checkout, is stored as checkout. A value of over 128
// bytes is shortened and followed by its hash.
package rules
