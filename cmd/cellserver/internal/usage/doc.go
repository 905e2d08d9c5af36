// Package usage is cellserver usage.
//
// A name may be a caller of policies, a key, or both, so the command looks for both at the name's master.
// Package verdict judges a caller, as it does for the console. This package adds the plans that calls may name, and keys.
package usage
