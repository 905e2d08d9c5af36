// Package policykey takes apart the keys that package policy names, and remembers how they end.
//
// A key is an identity's prefix and a suffix, such as cl:{acme} and :api:month:w/month. Those under an
// old period or override follow from nothing that is still in force. But most keys share a few suffixes,
// so a server finds them by trying each, and needs an index only for the others.
//
// Each edit of a policy file can add suffixes. When there are many, a review drops those that no key has.
package policykey
