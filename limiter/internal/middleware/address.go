package middleware

import "github.com/cellserver/cellserver/internal/caller"

// Addresses has the fields of the transports' ClientAddress, which convert to it.
type Addresses = caller.Addresses
