package shard

import "sync/atomic"

// An Envelope carries one message to a receiver R, such as an event loop. It is embedded in what it carries, so sending
// allocates nothing. It may be sent again once it has been delivered.
type Envelope[R any] struct {
	Deliver func(to R) // runs on the receiver's goroutine
	OnShard bool       // Deliver uses the receiver's shard
	next    *Envelope[R]
}

// An Inbox is where other goroutines leave messages for a receiver: a stack to which any number of goroutines push with a
// compare-and-swap, and which the receiver takes as a whole. The zero Inbox is empty.
type Inbox[R any] struct {
	top      atomic.Pointer[Envelope[R]]
	taken    *Envelope[R]   // the oldest of those that Drain has taken and not reached yet
	deferred []*Envelope[R] // taken, but to be delivered once the receiver may use its shard
}

// Push leaves a message.
func (in *Inbox[R]) Push(e *Envelope[R]) {
	for {
		top := in.top.Load()
		e.next = top
		if in.top.CompareAndSwap(top, e) {
			return
		}
	}
}

// IsEmpty reports whether there is nothing to deliver. Only the receiver may call it.
func (in *Inbox[R]) IsEmpty() bool {
	return in.top.Load() == nil && in.taken == nil && len(in.deferred) == 0
}

// Drain delivers all messages, oldest first. If the receiver may not use its shard now, the messages that need the shard wait
// until a later call. A message may call Drain too, which then goes on with the messages behind it.
func (in *Inbox[R]) Drain(to R, mayUseShard bool) {
	if in.taken == nil {
		in.taken = in.take()
	}
	for {
		var e *Envelope[R]
		switch {
		case mayUseShard && len(in.deferred) > 0:
			e = in.deferred[0]
			in.deferred[0], in.deferred = nil, in.deferred[1:]
		case in.taken != nil:
			e, in.taken = in.taken, in.taken.next // before delivery: a delivered envelope may be on its way elsewhere
		default:
			return
		}
		if e.OnShard && !mayUseShard {
			in.deferred = append(in.deferred, e)
		} else {
			e.Deliver(to)
		}
	}
}

// take returns all messages, oldest first.
func (in *Inbox[R]) take() *Envelope[R] {
	var oldest *Envelope[R]
	for e := in.top.Swap(nil); e != nil; {
		next := e.next
		e.next = oldest
		oldest, e = e, next
	}
	return oldest
}
