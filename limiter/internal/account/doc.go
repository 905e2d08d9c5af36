// Package account owns what one call has paid to one limit or policy.
//
// [Account.Record] takes the outcome of a decision. [Account.Correct] takes the call's real cost, and returns
// what to send to the store, to keep for it, and to book in process. Over any series of corrections, each of
// these adds up to the last cost, less what that side has taken at the decision.
//
// The package has no I/O and no clock. Instants are on the Limiter's clock, and Limiter.perform carries a
// correction out.
package account
