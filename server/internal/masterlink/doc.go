// Package masterlink is a replica's link to its master. One goroutine connects, loads a full resync if
// it has to, applies the stream and acknowledges it, and connects again after an error. Package
// replication has the protocol. A master that is given by name is followed to its new address.
//
// It changes keys and the stream only within [Options.InStep], which fails once the server follows
// another master or none. So whatever a master has sent is applied as a whole or not at all, and the
// server alone decides its role.
package masterlink
