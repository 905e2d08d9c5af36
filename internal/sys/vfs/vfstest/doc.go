// Package vfstest has file systems for tests. [Disk] is in memory, and does all that package vfs says
// a real disk may do, at random, from a seed. Its operations can also be made to fail, and it can be
// full. [Gated] makes another file system slow.
package vfstest
