package peer

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestRedial(t *testing.T) {
	const never, timeout = time.Hour, time.Minute + time.Second
	refused := errors.New("refused")
	for _, row := range []struct {
		name    string
		takes   func(began time.Duration) (time.Duration, error) // an attempt that begins then
		elapsed time.Duration
		err     error
	}{
		{"at once", func(time.Duration) (time.Duration, error) { return 0, nil }, 0, nil},
		{"refused", func(time.Duration) (time.Duration, error) { return 0, refused }, 0, refused},
		{"slow network", func(time.Duration) (time.Duration, error) { return 7 * time.Second, nil }, 7 * time.Second, nil},
		{"gone", func(time.Duration) (time.Duration, error) { return never, nil }, timeout, context.DeadlineExceeded},
		{"new address after 9 s", func(began time.Duration) (time.Duration, error) {
			switch {
			case began < 5*time.Second:
				return never, nil
			case began < 9*time.Second:
				return 0, refused
			}
			return 0, nil
		}, 10 * time.Second, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			conn, err := redial(ctx, func(ctx context.Context) (net.Conn, error) {
				takes, err := row.takes(time.Since(start))
				select {
				case <-time.After(takes):
				case <-ctx.Done():
					err = ctx.Err()
				}
				if err != nil {
					return nil, err
				}
				conn, _ := net.Pipe()
				return conn, nil
			})
			if err != row.err || (conn == nil) != (err != nil) || time.Since(start) != row.elapsed {
				t.Errorf("%s: %v, %v after %v", row.name, conn, err, time.Since(start))
			}
		})
	}
}
