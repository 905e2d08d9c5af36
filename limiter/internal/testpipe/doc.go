// Package testpipe has connections in memory for the library's tests. They work on the clock of
// testing/synctest, as those of net.Pipe do. But like sockets they have a buffer, and can be used without
// waiting, so the library treats them as it treats sockets.
package testpipe
