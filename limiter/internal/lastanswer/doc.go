// Package lastanswer remembers what the store last said about a key, so that counting in process
// can go on from there when the store fails.
//
// The table has a fixed size, and a key can be in one of four places. A new key takes the place of
// the one that has used the smallest share of its limit, so a flood of new keys does not make the
// table forget a caller that is at its limit.
package lastanswer
