// Package info words INFO and MEMORY's reports on the whole server, with Redis's fields in Redis's
// order.
//
// It only formats. The figures come from a [Source] as plain values, so nothing here takes a lock of
// another part of the server or stops a loop. Package metrics reads the same Source.
package info
