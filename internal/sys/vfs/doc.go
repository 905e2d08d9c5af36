// Package vfs is the small part of a file system that persistence needs. [OS] is the real one, and package vfstest
// simulates one that can crash.
//
// A program may rely only on the following. Written bytes are on disk once Sync of the file has succeeded; until then a crash
// may leave all, none or any part of them, in any order, and zeros where the file grew before its bytes arrived. After a failed
// Sync they may never reach the disk, even though they can still be read, and even if the next Sync succeeds. A name that was
// added, removed or changed is on disk once SyncDir of its folder has succeeded; until then a crash may undo any of these
// operations, each as a whole. Rename replaces the file that had the new name.
//
// [Replacement], and [Replace] and its relatives on top of it, are the only way in which a file replaces another.
package vfs
