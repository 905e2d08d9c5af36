// Package policycmd answers the commands on policies: CL.CHECK, CL.CHARGE, CL.MCHECK, CL.RESERVE,
// CL.SETTLE, CL.USAGE, CL.RESET, CL.ASSIGN, CL.UNASSIGN, CL.SCAN and CL.POLICY. It keeps the server's
// policy file loaded, counts decisions by policy and limit, and logs changes to identities. Package
// policy says which limits apply, and the engine decides on each.
//
// All keys of an identity have one hash tag, so a command runs on one shard, and is atomic there. Callers
// that share a hash slot share a shard too. A call on others runs while it holds all their shards.
//
// In a batch, CL.CHECK takes steps, so that the calls wait for memory together. Prepare parses it, and
// needs no shard. Announce preloads the identity's assignments. Preload chooses the limits by them, and
// preloads their counters. The decision chooses again only if the assignments have changed meanwhile.
//
// CL.USAGE and CL.RESET without a policy visit the whole file, and delay other calls by 2 to 20 ms for every
// 1,000 limits in it.
//
// # Changes of a rule
//
// A limit's usage moves to the counter of its new rule (carry.go). CL.ASSIGN and CL.UNASSIGN move it at once.
// After an edit of the file or the end of a temporary assignment, the caller's next command moves it, as of the time
// of that change (catchup.go). Until then CL.USAGE and CL.SCAN show it as if it had moved. No reply depends on anything but the
// call, its callers' keys, the policies in force and the time.
//
// # Tickets
//
// A ticket is in one of three states, and each command has one effect in each:
//
//	state    CL.RESERVE                       CL.SETTLE
//	unknown  decides; if it passes: open      charges the whole cost: settled
//	open     renews the ticket and its leases books the difference, frees the places: settled
//	settled  nothing                          nothing
//
// An open or settled ticket becomes unknown when its key expires or is evicted.
//
// An open ticket has a record in each hash slot of its callers, with what it has taken from them. So
// CL.USAGE and CL.RESET find a caller's reservations in the caller's own shard. The record of the first
// caller names the other slots, and its key alone remains when the ticket is settled. The engine has an
// index from each caller to its records.
//
// A record must fit into 16 KiB, or the reservation gets an error. Only dozens of concurrent limits
// with very long names can exceed that. CL.USAGE reads each of a caller's records. If there are
// thousands, it serves other clients meanwhile, except in a transaction or a script, and may miss what
// they change.
//
// A shadow limit is charged the real cost too. A shadow window has taken the estimate even beyond its
// limit, so it is settled like any other limit. A shadow bucket, sliding counter or log took nothing if
// it would have refused the reservation, and in that case the settlement charges it the whole cost.
//
// The AOF and the replicas keep or lose a ticket together with the counters that it has charged. A
// snapshot can contain the ticket without the charge, or the charge without the ticket.
//
// # Refunds of a settlement
//
// The refund goes to the count that has the estimate, even if the limit's rule has changed since.
//
// A bucket refunds only the tokens that it has not regained yet. Suppose that a reservation takes 50
// tokens from a full bucket that regains one token a second. A settlement 30 seconds later refunds at
// most 20. If there were other refunds in those 30 seconds, it can refund more by their sum, up to the
// estimate.
//
// After a CL.RESET, a policy refunds nothing, because the reset has already removed the estimate. After a
// DEL of a key that is limited with a rule, the refund is subtracted from what the key has counted since.
//
// # Charges with an age
//
// A fixed window books the whole quantity if the call was made in the current window, and nothing otherwise.
//
// A sliding counter or a log books the tokens of AGO at the time of the call, and they age from then
// on.
//
// A bucket keeps no history, so it has to estimate what it would have regained. If the bucket is full
// now, all the time since the call counts towards the charge. If it is not full, the server assumes
// that the bucket first had to regain a whole capacity of earlier tokens, and only the time after that
// counts. For a refund, the server assumes that the call emptied the bucket, and that the bucket
// regains the call's tokens last.
//
// For example, this is what a bucket of 100 tokens that regains one a second does with a correction of
// 50:
//
//	age    charged if full  charged if not full  refunded at most
//	30 s   20               50                   50
//	80 s   0                50                   20
//	130 s  0                20                   0
//	150 s  0                0                    0
package policycmd
