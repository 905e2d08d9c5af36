// Package watch reads rule files from disk and notices when they change.
//
// A path is a file or a directory, which is read recursively, in the order of names. Symbolic
// links are followed, and a file that is reached twice is read once. A volume of Kubernetes is read
// through its ..data link. The files returned by one read were all in place at the same time: if
// anything changes meanwhile, the read starts over.
//
// Changes are found by polling, which works the same on every system and file system. A change is
// one of a file's identity, resolved path, size, mode or modification time. So only a file that is
// overwritten in place, keeping both its size and its time, needs a forced reload. Kubernetes never updates a
// file that is mounted with subPath, so rules must not be mounted that way.
package watch
