// Package linger closes connections so that what was written to them arrives.
//
// A socket that is closed with unread input, or that gets input afterwards, answers with a reset.
// That discards its unsent output, and makes many clients drop the replies that they have not read.
// So a connection is first closed only for writing, and its input is discarded until the peer has
// closed too or has fallen silent.
package linger
