// Package policy has what the server knows of policies before it decides: the policy file, the names
// of an identity's keys, and which limits apply to an identity. It does no I/O.
//
// # Terms
//
// A policy is a named list of limits. A plan replaces some of them, by name. An identity is whoever is
// limited, and is any bytes. An assignment gives an identity a plan, an override of one limit, a block
// or an exemption, for good or until a time. It can also give a cycle, which is the day on which the
// identity's months begin, or an extra, which adds to one limit's count until a time. A ban is a block
// in one policy that a refusal has caused. An Account works out what a change does to extras and refunds, and
// keeps notes of its own among the assignments.
//
// # Stored keys
//
// These names are a stored format, and must not change:
//
//	cl:{acme}                        the assignments, in the format of package limitstate
//	cl:{acme}:api:minute:100/1m      a bucket, by its rate
//	cl:{acme}:api:month:w/month      a window, by its period; s/ is a sliding counter, and l/ a log
//	cl:{acme}:streams:open:c/places  the permits of a limit on requests in flight
//	cl:{acme}:login:ban              a ban: a TAT, which is its end
//	cl:{acme}:api::r/time            a ticket's record, whose time is that of the last CL.RESET
//
// No name has the plan, and only a bucket's has the count, so usage survives a change of either. A
// month on a cycle has the key that month:15 has. A zone has the name that the rule gives it, and the
// server looks for usage under the zone's other names.
//
// An identity that is empty, long or has a closing brace cannot be a hash tag. Its keys get a tag that
// has the identity's slot, followed by the identity in hex, cl:{tag}[hex], or by a hash of a long one,
// cl:{tag}(hex). No such prefix begins with another, so no identity reaches another's keys.
//
// The key of a ticket is cl:{tag}name, with such a tag and a TicketName. It holds a record in the format
// of package limitstate while the ticket is open, and a TAT, which is its end, once it is settled.
package policy
