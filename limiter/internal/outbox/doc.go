// Package outbox delivers what a limiter owes the store: charges, refunds, settlements and the
// release of places.
//
// A charge that the store may have run is not sent again, since the store could not tell a repetition. A
// settlement or a release is sent until it has an answer. What has not reached the store is kept in bounded memory,
// and one loop sends it when the store is back. Every token ends in one of three ways: the store
// confirms it, a reset removes it, or the owner is told that it is dropped.
//
// What a full store has refused waits in a second queue with bounds of its own, so that a flood of new
// callers neither displaces nor delays what the store would take. Only a few of those debts are tried at
// a time, until one is accepted. A refund waits behind a refused charge for the same key.
//
// clients/testdata/outages.json specifies how kept charges merge, expire and are reported, for this
// package and for the outboxes of the Python and Node packages.
package outbox
