package scripthook

import "crypto/sha1"

// A Cache is the cache of a script.Runtime. Program is always *script.Program, which this package cannot
// import. A script's SHA1 is given as for Runtime.Lookup. Any goroutine may call the methods.
type Cache[Program any] interface {
	// Admit is Runtime.Load without the compiling, so it finds no syntax errors. The result is only good for
	// Runtime.Pin. Runtime.Lookup does not find the script until Compile or Runtime.Load has compiled it.
	Admit(text string) (Program, error)
	// Compile is Runtime.Lookup for a script that may only have been admitted. If the script does not
	// compile, the cache forgets it.
	Compile(sha []byte) (Program, error)
	// Has reports whether the cache contains a script, compiled or not.
	Has(sha []byte) bool
	// Nominate marks a script that is not pinned for Nominated. The mark ends when the script is pinned or forgotten.
	Nominate(p Program)
	// Nominated returns the texts of the marked scripts and removes the marks. If they cannot all be pinned, it
	// returns the most recently requested ones that can. Those come last.
	Nominated() []string
	// Fitting returns as many of the texts as can be pinned without unpinning a script.
	Fitting(texts []string) []string
	// EachPinned calls visit for the pinned scripts, the least recently requested first. It must not use the cache.
	EachPinned(visit func(name [sha1.Size]byte, text string))
}

// CacheOf returns the Cache of a *script.Runtime. Package script sets it.
var CacheOf func(runtime any) any
