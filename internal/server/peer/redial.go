package peer

import (
	"context"
	"net"
	"time"
)

// redialEvery is how long an attempt to connect may hang before another begins.
const redialEvery = 2 * time.Second

// redial calls dial, and while that hangs calls it again every redialEvery. An old address may drop
// packets, and only a new attempt resolves the name again. The first attempt goes on until ctx ends, so
// a slow network or resolver is no obstacle. Its error is the one that counts.
func redial(ctx context.Context, dial func(ctx context.Context) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	later := make(chan net.Conn, 1) // nil: no later attempt has succeeded
	go func() {
		defer close(later)
		ticker := time.NewTicker(redialEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			attempt, end := context.WithTimeout(ctx, redialEvery)
			conn, err := dial(attempt)
			end()
			if err == nil {
				later <- conn
				cancel()
				return
			}
		}
	}()
	first, err := dial(ctx)
	cancel()
	conn := <-later
	if conn == nil {
		return first, err
	}
	if err == nil {
		_ = first.Close()
	}
	return conn, nil
}
