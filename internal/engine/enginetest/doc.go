// Package enginetest lets the tests of other packages look at all of an engine's keys at once. The
// product walks over keys only in pieces, so that no client waits for long.
//
// Its functions change nothing, and count no hit or miss. The caller must have the engine's shard.
package enginetest
