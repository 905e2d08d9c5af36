// Package argv has helpers for the words of a command, which Redis calls argv, and the type of the
// errors that are sent to a client as they are.
//
// Words belong to a connection's input and are valid only while their command runs. Whoever keeps
// them longer copies them with [CloneWords], and charges the connection by [MemoryOf].
package argv
