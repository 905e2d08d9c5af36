//go:build (!amd64 && !arm64) || purego

package prefetch

import "unsafe"

// All loads the cache line of each address. The addresses must be readable.
func All(addresses []unsafe.Pointer) { load(addresses) }

//go:noinline
func load(addresses []unsafe.Pointer) (sum byte) {
	for _, address := range addresses {
		sum += *(*byte)(address)
	}
	return sum
}
