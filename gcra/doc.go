// Package gcra is the arithmetic of CL.THROTTLE and its kin: one call on one key, decided in whole nanoseconds. It has no clock,
// no state and no I/O; the caller passes the time and the stored state, and gets back what to answer and what to store.
//
// # The algorithm
//
// A bucket holds up to max_burst+1 tokens, its capacity, and gains count tokens per period, so one token per emission interval
//
//	T = period·10⁹ / count        (nanoseconds, rounded down; 10⁶ where the period is in milliseconds)
//
// The generic cell rate algorithm counts time instead of tokens. All it keeps of a bucket is the TAT, the theoretical
// arrival time: the instant at which the bucket is full again if nothing more is taken. The debt of a bucket is how far its
// TAT lies ahead, and every missing token is T of debt:
//
//	     now                      TAT            now + τ
//	------|------------------------|-----------------|-------> time
//	      |<------- debt --------->|<---- room ----->|
//	      |<--- burst tolerance τ = T·(max_burst+1) ->|
//
// Taking quantity tokens moves the TAT by T·quantity, and is allowed as long as the TAT does not pass now + τ. Time alone
// pays the debt: the bucket refills because now moves, and nothing has to run meanwhile. A TAT that has passed means the
// same as no TAT: the bucket is full. So a key lives exactly until its TAT, and a missing key is a full bucket.
//
//	tat     = max(stored, now)
//	new     = tat + T·quantity
//	limited = new - now > τ
//	limited:  nothing is stored;  ttl = tat - now;  retry_after = new - now - τ, or -1 where quantity > max_burst+1
//	allowed:  new = max(new, now);  ttl = new - now;  retry_after = -1
//	remaining = max(0, floor((τ - ttl) / T))
//
// # What follows from it
//
//   - Quantity 0 reads: it stores nothing and answers what the bucket holds.
//   - A negative quantity gives tokens back, at most up to a full bucket.
//   - A refused call changes nothing, so asking again and again costs a client nothing.
//   - Debt is time, not tokens. Under limits lower than before, a debt beyond the new τ refuses every call that leaves it
//     beyond τ, a read and a refund too, until enough of it has drained.
//   - Under one limit, at most t/T + max_burst+1 tokens pass in any stretch of length t, besides those given back.
//   - Waiting retry_after seconds and repeating the call passes if no other call came meanwhile. A refused call says 1
//     second or more, or -1 if waiting cannot help. A limit with a period in milliseconds has its waits in milliseconds too.
//
// # What is there, and what was spent
//
// Take takes min(quantity, remaining) tokens: for a batch that can make do with less. Debit takes all, past the limit if need be: for
// a cost that is known only once the work is done, such as the tokens of a language model. The TAT then lies beyond now + τ, and
// calls are refused until enough of the debt has drained. To settle an estimate, Debit what was missing, or a
// quantity below 0 to give back what was too much. Decide gives back too, but refuses that, as redis-cell does, while the TAT would
// stay beyond now + τ.
//
// Both call Decide first; if it refuses, they charge the bucket anyway. Then the bucket holds no token, and the answer is what a call for
// one more would hear.
//
// # Windows
//
// A Limit can count in windows instead: count tokens per period, whole again at its end, for budgets such as "1,000 a day".
// Windows are aligned to the Unix epoch, so those of 86,400 seconds begin at midnight UTC. The same number holds the count, as
// nanoseconds behind the end of the window:
//
//	length  = period·10⁹;  end = now - now mod length + length
//	most    = min(length, max(10⁹-1, 1000·count))
//	used    = stored - end  if end < stored <= end + most, else 0
//	limited = quantity >= 0 and used + quantity > count;  retry_after = end - now, or -1 where quantity > count
//	allowed:  used = max(0, used + quantity);  stored = end + used, or no key at 0
//
// When the window ends, stored lies at the end of the next one or before it, and so counts nothing any more; used nanoseconds
// later the key expires by itself. What keeps, copies and sweeps keys need not know that there are windows. Up to 2·count tokens
// can pass around the end of a window, which a bucket never allows.
//
// Debit can overdraw a window, up to most, and the debt ends with the window. The bound tells a
// count from the number that another period has left: the ends of windows are whole seconds apart,
// so that number reads as 10⁹ or more, and a fresh window starts. This fails only where the two ends
// are less than a second, or less than 1000·count nanoseconds, apart. Then the key reads as used up
// until the earlier end. A bucket reads a window's number as debt: use a separate key for each kind
// of limit.
//
// With a Calendar, end is the end of a day, week, month or year in a time zone, and length is the
// least that such a period can last. The rest is the same.
//
// # When zone data moves an end
//
// New time zone data can move the end of a running period, and nodes can differ in their data. An end
// moves by a multiple of 15 minutes, or 9·10¹¹ ns, so the count is still the number's remainder. In a
// zone other than UTC, a number that lies before the end, or more than 1000·count behind it, is read
// as that remainder, provided that the end has moved by at most 4 hours and the remainder is at most
// max(10⁹-1, 2·count). The next call that changes the count stores it behind the present end.
//
// Any number that the limit itself could have reached keeps its meaning. So an end that comes an hour
// earlier still adds 3.6·10¹² to the usage of a limit from 3.6·10⁹ on. Only with SolePeriod can a real
// count be taken for a moved one: Debit skips those numbers, but a lowered Count can meet one.
//
// A key that nothing has rewritten expires at the end for which it was stored. If the end has moved
// later, the rest of that period starts from 0.
//
// # Queues
//
// Schedule makes a bucket a queue. A call that would be refused takes its tokens anyway, as in
// Debit, and its caller waits as long as retry_after would have been. Callers that do so act within
// the bucket's bound, in the order of their calls.
//
// # Leases
//
// A client with many calls on one key can take tokens in advance and spend them by itself. The server keeps nothing for that:
//
//  1. The holder asks Take for N tokens. The lease ends a term D after the holder asked, by its own monotonic clock. It spends
//     nothing after that, and asks for the next lease when a quarter is left.
//  2. What is unspent at the end, or after D/4 without use, it gives back, by Decide with a negative quantity. If the answer to
//     Take is lost, it spends nothing and gives nothing back.
//  3. A holder that dies gives nothing back. The debt drains all the same: after N·T the bucket is as if it had.
//
// In any stretch of length t, holders spend at most t/T + max_burst+1 tokens and those of the leases that were out when it
// began: every other token was taken from the bucket within the stretch. What holders have and do not use is refused to
// others, and so are the N tokens of one that dies, once. A good size is what the holder spends in D, at least 1 and at most an
// eighth of the bucket, with a D of 100 ms. TestLeaseBound has holders do their worst.
//
// Rejected: leases that the server keeps (the same bounds, with state to store, sweep and fail over).
//
// # Numbers without overflow
//
// Any int64 may come in as any argument. T alone may need 93 bits and T·quantity 156, but two instants are never further apart
// than 2⁶⁴-1 ns, so a debt always fits 64 bits, and a product only has to be compared with a debt: type span holds it exactly
// up to 2⁶⁴-1 and knows it as "beyond" from there on. The same few instructions then serve ordinary and extreme calls: a
// 64-bit multiplication on today's processors yields its upper half anyway. Rejected: float64, as in redis-cell (remaining
// above the limit); answering an overflow with an error, as in Dragonfly (limits of more than 292 years are legal, the debts
// under them are short); and a plain int64 path beside a 128-bit one (every formula twice, to save about 2 ns).
// Function divide uses float64 only where that is exact.
//
// The one thing that must fit int64 is a TAT to be stored. It cannot pass the end of Unix nanoseconds in the year 2262.
//
// The rules are those of redis-cell 0.5.0 where it is right; testdata holds 900 traces recorded from it, with the right
// answers where it is not.
package gcra
