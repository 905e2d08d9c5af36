//go:build (amd64 || arm64) && !purego

package prefetch

import "unsafe"

// All prefetches the cache line of each address. The addresses must be readable.
//
//go:noescape
func All(addresses []unsafe.Pointer)
