// Package prefetch asks the processor to bring memory into its cache, without waiting for it.
//
// A load that misses the cache holds up the processor once some two hundred instructions are behind
// it. A prefetch instruction does not, and Go has no way to write one but assembly. It exists here
// for amd64 and arm64. Elsewhere, and with the build tag purego, memory is loaded instead.
//
// Prefetching changes no result, only how long later loads take.
package prefetch
