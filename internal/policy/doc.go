// Package policy has what the server knows of policies before it decides: the policy file, the names
// of an identity's keys, and which limits apply to an identity. It does no I/O.
//
// # Terms
//
// A policy is a named list of limits. A plan replaces some of them, by name. An identity is whoever is
// limited, and is any bytes. An assignment gives an identity a plan, an override of one limit, a block
// or an exemption, for good or until a time. It can also give a cycle, which is the day on which the
// identity's months begin, or an extra, which adds to one limit's count until a time. A ban is a block
// in one policy that a refusal has caused. An Account works out what a change does to usage and extras, and
// keeps notes of its own among the assignments.
//
// # Stored keys
//
// These names are a stored format, and must not change:
//
//	cl:{acme}                        the assignments, in the format of package limitstate
//	cl:{acme}:api:minute:100/1m      a bucket, by its rate
//	cl:{acme}:api:minute:0100/1m     what that bucket had before an assignment lowered its burst
//	cl:{acme}:api:month:w/month      a window, by its period; s/ is a sliding counter, and l/ a log
//	cl:{acme}:streams:open:c/places  the permits of a limit on requests in flight
//	cl:{acme}:login:ban              a ban: a TAT, which is its end
//	cl:{acme}:api::r/time            a ticket's record, whose time is that of the last CL.RESET
//
// No name has the plan, and only a bucket's has the count. A month on a cycle has the key that month:15
// has, or w/month:15T18:30:07 if the cycle has a time. A zone has the name that the rule gives it. When a
// limit's key changes, package policycmd moves the usage: see docs/dev/decisions/0037-usage-by-name.md.
//
// If the clocks skip the time of a cycle, the month begins when they jump. If they show it twice, it begins at the first.
//
// An identity that is empty, long or has a closing brace cannot be a hash tag. Its keys get a tag that
// has the identity's slot, followed by the identity in hex, cl:{tag}[hex], or by a hash of a long one,
// cl:{tag}(hex). No such prefix begins with another, so no identity reaches another's keys.
//
// The key of a ticket is cl:{tag}name, with such a tag and a TicketName. It holds a record in the format
// of package limitstate while the ticket is open, and a TAT, which is its end, once it is settled.
//
// # Top-ups
//
// The manual calls an extra a top-up, and docs/reference/policies.md has the usual cases. These are the
// others.
//
// A top-up also applies to a count of 0. It does not apply to a call that names a plan with another period. The unspent
// part of a suspended top-up applies again if the limit returns before the top-up ends. A repetition with the same
// EXAT and a smaller total lowers a top-up that is in force, and is logged as a warning.
//
// A top-up parts from its count if that starts at 0 in a fresh month. The server then counts as spent
// whatever the caller has used above the count of the assigned rule, even if the calls have named another plan.
// The usage includes the estimates of open reservations, and a smaller settlement later does not give that part
// of the top-up back.
//
// Say that 200,000 of a top-up of 500,000 are spent in that way. A new sum of 600,000 raises the limit by
// 400,000. One of 50,000 cannot be the total, so it is a new top-up that replaces the old one. But with the
// same EXAT it is an older total that has come late, and grants nothing. A suspended top-up counts as fully
// spent here.
//
// A top-up that was granted on a window outside the calendar never moves. It applies to any such
// window, whatever its length, and is suspended while the limit follows the calendar.
//
// A top-up that moves keeps its EXAT. The same sum with a later EXAT makes it last longer, and does not
// grant the spent part again. While its limit is a bucket, its state is unknown and not suspended.
//
// These commands are taken for repetitions, and change nothing:
//
//   - An EXTRA whose EXAT has passed, whatever its amount.
//   - An EXTRA that repeats a suspended top-up. It does so if it has the same amount and no EXAT, or
//     the same EXAT and an amount that is no larger.
//   - An EXTRA with the EXAT of an earlier top-up that has ended early or was replaced, and an amount
//     that is no larger than that top-up's.
//
// In the last case, a larger amount is taken as the new sum, and an earlier top-up that has ended
// counts as fully spent. Say that a top-up of 500,000 has an EXAT of 1 February, but a new billing day
// ends it on 15 January. On 21 January, the same command again grants nothing, and 600,000 with that
// EXAT grants 100,000.
//
// To recognise such repetitions, the server remembers the EXAT of each top-up until that time. These
// records use whatever room the caller's 64 assignments leave, and if there is none, the server forgets
// the earliest EXAT first. Removing a top-up with EXTRA ... 0 or CL.UNASSIGN also makes the server
// forget the earlier top-ups, so the next EXTRA applies in full. CL.RESET without a policy does the
// same, but only for a caller who has no assignments.
//
// # Warnings about an edit
//
// An edit gets a warning if it removes a policy, a plan, a limit, a ban or a fail closed, if a limit becomes or stops
// being shadow or unlimited, if a plan enforces a limit that is a shadow for others, if a limit starts a new
// count or suspends its top-ups, and if it leaves callers a tenth or less. Only the two files are
// compared, so overrides and usage play no part.
//
// To compare rates, a month is 30 days and a year is 365. A new limit gets a warning if it leaves
// callers a tenth or less of an existing limit of the same policy and plan, unless another limit has
// already done so:
//
//   - Beside a shorter limit of under a day, only the counts are compared, since that limit is there
//     for peaks.
//   - Beside an unlimited limit, its period must be at least as long, or a day or more.
//   - Beside any other limit, the rates are compared.
package policy
