package stats

import "sync"

// guarded is a value with a lock, for data that all goroutines share but seldom use, such as the list of slow commands.
type guarded[T any] struct {
	mu    sync.Mutex
	value T
}

func (g *guarded[T]) use(do func(value *T)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do(&g.value)
}
