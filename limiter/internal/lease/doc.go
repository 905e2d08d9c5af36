// Package lease holds tokens that were taken from the store in advance, by the rules under "Leases"
// in package gcra.
//
// A Lease watches the demand for its key. Once the key is busy, it takes what one Term needs, and
// takes more in the background when a quarter is left. Tokens are good for a Term from when they
// were asked for; what is left then, or after a quarter of a Term without calls, goes back. Every
// token that is spent was taken from the store first, so a holder that dies admits nothing extra.
//
// When the store runs short, the Lease refuses calls for a moment instead of passing them on. That
// keeps a key which is far over its limit as cheap as one that is within it.
package lease
