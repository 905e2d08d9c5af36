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
// # The long form of a limit
//
// envoyproxy/ratelimit rejects rate_limit.rule, and xDS has no such field. So a limit can also be written
// as unit and requests_per_unit, and refined by these keys of metadata.cellserver:
//
//   - algorithm is window (the default), sliding, log or gcra, which is a token bucket.
//   - burst is the size of the token bucket. It implies algorithm: gcra.
//   - period, such as 1h30m, replaces the unit. It must be a whole number of seconds, except with gcra.
//   - calendar, such as month:15, replaces the unit by a calendar period, and zone gives its time zone.
//
// An item of limits can use these keys too, and gives its number of requests in count. A single limit
// cannot have both a rule and these keys. A rule that arrives by xDS can also use the notation, in
// metadata.cellserver.rule. unit: week begins on Thursday, because the Unix epoch was a Thursday.
//
// With USE_CALENDAR_MONTH_RATE_LIMIT, unit: month follows the calendar unless the rule sets a period, a
// calendar or an algorithm other than window. A descriptor's own limit then counts by the calendar
// month if its period is one MONTH, and by the calendar year if it is twelve.
//
// An item of limits inherits the first limit's zone only in the long form. With a rule that names no
// zone, it uses UTC.
//
// # Stored keys and callers
//
// A key such as gate:{shop:user=bob}:100/1m consists of the --key-prefix, the domain with the descriptor's
// entries, and a suffix that identifies the limit. Two rules with count_by can share a counter only if
// they have the same algorithm and the same period. Two token buckets must also have the same count.
// A window that allows more than 250 million hits a second counts in units of several hits, and rounds
// each cost up to a whole number of these units.
//
// A key that has hash: true anywhere is hashed in every rule of every domain. So is a key that has the name
// or the values of Authorization, Proxy-Authorization, Cookie or X-Api-Key, unless a rule of the domain says
// hash: false. Any other credential header is hashed by itself, and other entries with its key keep their
// values. A value from Envoy or /json is hashed if the domain's check section gives its key a credential
// header. If no entry has the key, its name decides, except for a value that repeats the key.
//
// An IPv4-mapped or NAT64 address counts as its IPv4 address, and an ID such as 12::34, which lies outside
// the ranges that clients use, stays as it is. A rule whose value is one IPv6 address matches and counts
// only that address, and a value such as 2001:db8::/64 matches every address of that /64.
//
// Shadow mode counts under keys that begin with gate:shadow:. With --shadow, a rule that names a policy
// uses the caller's name with the prefix shadow:, so real callers must not have such names.
//
// All rules and applications that use a policy for one caller share one count, regardless of the domain
// or the entry's key. With share_threshold, all matching values are one caller, whose name is the pattern.
// A value of over 1,024 bytes is replaced by its hash. Response headers name a policy's limit as
// api/minute, or as org/api/minute if a request uses the policy under two keys. QUOTA_MODE and
// --deny-cache do not apply to such a rule.
//
// In a stored key, separators and bytes other than printable ASCII are percent-encoded. An entry
// whose value equals its key, such as checkout=checkout, is stored as checkout. A value of over 128
// bytes is shortened and followed by its hash.
package rules
