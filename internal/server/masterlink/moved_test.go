package masterlink

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// An addressedConn leads to 127.0.0.2.
type addressedConn struct{ net.Conn }

func (addressedConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2), Port: 6379}
}

// TestMasterMoves: a replica connects again within seconds if its master is silent and has another
// address, and in no other case.
func TestMasterMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		var address atomic.Value
		f.LookUp = func(context.Context, string) ([]netip.Addr, error) {
			if ip, err := netip.ParseAddr(address.Load().(string)); err == nil {
				return []netip.Addr{netip.MustParseAddr("127.0.0.9"), ip}, nil
			}
			return nil, errors.New("no such host")
		}
		dial := f.Dial
		f.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			return addressedConn{conn}, err
		}
		f.resume()
		go io.Copy(io.Discard, f.in) // the acknowledgements
		for _, answer := range []string{"127.0.0.2", ""} {
			address.Store(answer)
			if time.Sleep(11 * time.Second); !f.link.IsUp() {
				t.Fatalf("the link is down, although the name leads to %q", answer)
			}
		}
		for range 10 {
			f.send("*1\r\n$4\r\nPING\r\n")
			address.Store("127.0.0.3")
			time.Sleep(time.Second)
		}
		silent := time.Now()
		<-f.dialed
		if took := time.Since(silent); took > 2*lookUpAfter {
			t.Errorf("it connects again after %v", took)
		}
	})
}
