// Package unknownpolicy lets cellgate find out which policy a limiter.ErrUnknownPolicy is about.
//
// The policies of one call share its error. The name travels within that error, so it needs no exported
// name in package limiter, and nobody has to search the error's text.
package unknownpolicy
