// Package backlog keeps the charges that the store has certainly not received, until it is back.
//
// Charges to one key and window are added up, and each sum is kept for as long as its tokens would
// count. The memory is bounded, and the owner is told of every charge that is given up. The package
// sends nothing: its owner peeks at the charges, tries the store, and takes those that it can send.
package backlog
