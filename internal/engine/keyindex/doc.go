// Package keyindex leads from a caller to its keys in a table, where their names do not: to the open
// tickets that name it, and to its counters with a rare suffix.
//
// An index holds no key. An entry is one number, with bits of a hash of the caller and the bits of the
// key's hash that locate it in the table. So an index can name a key too many, and its user checks each
// key that it finds. Indexes are never stored: an engine builds them as keys arrive.
package keyindex
