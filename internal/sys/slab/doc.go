// Package slab allocates memory outside Go's heap, in pieces of one size, and returns it to the system as soon as it is freed.
//
// It is for data without pointers that fills most of a process, and whose owner knows when it is no longer needed. On Go's
// heap, the memory of such data would return to the system only after a collection, slowly, over minutes, and only if whole
// pages happened to be free. Here it returns as soon as Free is called. The garbage collector neither sees nor counts slabs, so
// the owner must keep account of them.
//
// A slab is [Bytes] long and begins at a multiple of that, so its start can be computed from any address in it. The address is
// only ever reused for slabs. So a pointer that outlives its slab reads other data or zeros: that is a bug, but it crashes
// neither the program nor the collector.
//
// The owner may also just drop a Slab: a later garbage collection frees it.
//
// # Huge pages
//
// Slabs have small pages unless [UseHugePages] was called. After that, once 16 MiB of slabs are taken, a
// goroutine keeps a huge page of 2 MiB ready, and new slabs are cut from it. Take never waits for one.
// What is ready and not taken, at most 2.25 MiB beside what [Prepare] asked for,
// is resident but not counted by [InUse]. If only some slabs of a huge page are freed, Linux may not
// reuse their memory until it runs short.
//
// In a program that has locked its memory, freed slabs stay resident and are kept for the next Take.
//
// On systems other than Linux, slabs come from Go's heap, and freed slabs are kept for the next Take.
package slab
