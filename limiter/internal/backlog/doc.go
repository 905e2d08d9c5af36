// Package backlog keeps what the store is owed until it is back: the charges that it has certainly not
// received, and the settlements that it has not answered.
//
// Charges to one key and window are added up, in a few parts by time, and each part is kept for as long
// as its tokens would count. The memory is bounded, and the owner is told of every charge that is given up. The package
// sends nothing: its owner peeks at the charges, tries the store, and takes those that it can send.
package backlog
