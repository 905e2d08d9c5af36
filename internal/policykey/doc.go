// Package policykey takes apart the keys that package policy names, and remembers how they end.
//
// A key is an identity's prefix and a suffix, such as cl:{acme} and :api:month:w/month. No index leads
// from an identity to its keys, and those under an old period or override follow from nothing that is
// still in force. But a server has few different suffixes, so it finds all keys of an identity by
// trying each. It also remembers the names of their time zones, since one zone can have several.
package policykey
