// Package drift knows which other servers use other policies than this one.
//
// Each server reads its own policy file, so they can drift apart. The profiles of package health, which a
// replica and its master or the nodes of a cluster exchange, carry the digests of their policies. Both
// sides tell their [Tracker] what they have heard, and it reports a difference once that has lasted.
//
// A server that tells no digest, such as a Redis, is never heard of here, and so never differs.
package drift
