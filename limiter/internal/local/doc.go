// Package local makes decisions in process, with the server's engine and in bounded memory.
//
// It serves a Limiter without a store, and FailLocal while the store is away. When memory runs
// short it evicts as the server does under allkeys-lru: keys that were used once go first, and
// keys that are being refused go last, so a flood of new keys does not free a limited caller.
package local
