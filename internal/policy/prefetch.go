package policy

import (
	"unsafe"

	"github.com/cellserver/cellserver/internal/sys/prefetch"
)

// Prefetch begins to load what a decision by the policy's own limits will read. Among many policies,
// and beside a large table, it is seldom in the processor's cache.
func (p *Policy) Prefetch() { prefetch.All(p.memory) }

// findMemory lists the cache lines for Prefetch.
func (p *Policy) findMemory() {
	add := func(start unsafe.Pointer, size int) {
		const lineBytes = 64
		for at := 0; at < size; at += lineBytes - int((uintptr(start)+uintptr(at))%lineBytes) {
			p.memory = append(p.memory, unsafe.Add(start, at))
		}
	}
	add(unsafe.Pointer(&p.Limits[0]), 1)
	for _, l := range p.Limits {
		add(unsafe.Pointer(l), int(unsafe.Offsetof(l.Policy)))
		add(unsafe.Pointer(unsafe.StringData(l.KeySuffix)), len(l.KeySuffix)+len(l.Reply))
	}
}
