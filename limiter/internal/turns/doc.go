// Package turns has one process book turns in a bucket for its waiting calls, so that a call which is
// cancelled costs the others as little as possible.
//
// The store cannot take a turn back: the next call would get the same turn as the last one. So:
//
//   - A process holds turns for at most a quarter second of the bucket's rate, or one turn. Further calls
//     queue here, and book in order. Processes with long queues therefore alternate.
//   - The turn of a cancelled call is spare. When it comes, its tokens go to the first calls that they
//     suffice for, whose own turns are then spare. No call books while spare turns cover all that queue.
//   - Spare tokens that are left over last until the bucket would have overflowed with them. Every token
//     is thus used within one refill of when the bucket gained it, so all processes together keep the limit.
//   - If spare tokens find no call, the process expects that calls are cancelled as soon as the last one
//     was, until none has been for a minute. It then books for the first call that would stay until its
//     turn, since the turn of a call with another cost would leave a remainder. It books in order again
//     if the first call has waited twice that long, or no turn was so near for ten times as long.
package turns
