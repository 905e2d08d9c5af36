// Package netio accepts connections, moves their bytes and waits for them. It does not know what the bytes mean, or what a
// connection means to the program: a loop passes in a handle for each connection, and gets back the handles of those that are
// ready.
//
// # What a loop may assume
//
// A loop is a goroutine that has a [Poller] and takes on connections, each of which arrives as a [Transport]. It works in
// passes: Wait, then serve what is ready.
//
// The methods of a transport never block, and only the loop that owns it calls them. Read and Write do as much as they can now.
// If that is not everything, they return [ErrWouldBlock], and the loop serves other connections until this one is ready again.
// The loop calls Await to choose what it waits for, input or room for output; the choice holds until the next call.
//
// Wake-ups can be spurious; the loop then gets ErrWouldBlock. Input may be reported only once, so the loop must remember it
// until it reads. If a Read leaves some input, the connection is reported again: one Read per pass is enough, and gives other
// connections their turn. The loop also detects the end of a connection by reading.
//
// A loop learns of readiness in two ways. Wait returns the handles of sockets that the poller watches. A transport that is
// served by goroutines, or holds decrypted input, calls the handle's Announce, which must notify the loop's
// goroutine and wake it.
//
// Wait, Read and Write allocate nothing, except with TLS.
//
// # Two front ends
//
// On Linux a loop polls its connections' sockets itself, with epoll and raw system calls. No other goroutine is involved.
// Elsewhere two goroutines serve each connection: one reads ahead, by one buffer, and one writes the loop's output. That costs
// a hand-over per read and write, but is portable: it needs only package net. Loops can't tell the two front ends apart. Both
// serve TLS too, once a goroutine has performed the handshake.
//
// # Raw system calls
//
// An ordinary system call tells Go's scheduler before and after that the thread may block. On sockets that are ready this costs
// more than the call itself. When a loop waits, the scheduler also gives its processor to other goroutines, and has to find it
// another one afterwards. So reads, writes and the waits of a busy loop are raw calls, which the scheduler does not see.
//
// This is safe for reads and writes because the sockets never block. It is safe for the wait because the collector and the
// scheduler stop a goroutine with a signal to its thread: the signal ends epoll_wait with EINTR, and the loop reaches a safe
// point at its next function call. They repeat the signal until it works, so a signal that arrives just before the wait is not
// lost. A loop that has been idle for [IdleAfter] waits with the ordinary call: its few microseconds don't matter then, and the
// processor is free for other goroutines. docs/dev/decisions/0004-raw-system-calls.md describes the rejected alternatives.
//
// # Accepting
//
// [Poller.Accept] starts accepting connections. The program gets each one as a transport and assigns it to a loop. After an
// error such as too many open files, an immediate retry would fail again and keep a processor busy, so accepting pauses for
// [AcceptPause]. [Handshakes] performs the handshakes of TLS connections before they are served.
//
// The package writes no log and reads no configuration. It uses the clock only for those pauses and for the time limits on
// handshakes and on the last output to a client.
package netio
