// Package memledger checks from outside that a full server keeps the promises of its default maxmemory-policy.
//
// A Ledger calls every command that writes, and notes which calls the server has acknowledged. It fails
// its test unless these hold:
//
//   - Each long limit's usage is the sum of its acknowledged calls.
//   - A call that gets OOM has no effect, and no transaction or script ends half done.
//   - A caller who is over its limit is told so, and a call that needs no new memory is decided.
//   - A limit of an hour or less never gets OOM.
//
// It needs only a connection, so the same ledger serves tests in process, with real processes and in the
// guest. A test may take up to 45 minutes of the server's time, in which no day may end, unless it
// tells the ledger with SkipTo.
package memledger
