package netio

import (
	"net/netip"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A connection has the present options, whether it has inherited them or was in the backlog before
// the listener had them.
func TestAcceptedSocketsHaveOptions(t *testing.T) {
	l := newLoop(t, Epoll)
	for _, seconds := range []int{300, 300, 60, 60, 0, 0, 90} {
		l.accepting.KeepAliveSeconds = func() int { return seconds }
		want := map[[2]int]int{{unix.IPPROTO_TCP, unix.TCP_NODELAY}: 1, {unix.SOL_SOCKET, unix.SO_KEEPALIVE}: min(seconds, 1)}
		if seconds > 0 {
			want[[2]int{unix.IPPROTO_TCP, unix.TCP_KEEPIDLE}] = seconds
			want[[2]int{unix.IPPROTO_TCP, unix.TCP_KEEPINTVL}] = probeInterval(seconds)
			want[[2]int{unix.IPPROTO_TCP, unix.TCP_KEEPCNT}] = keepAliveProbes
		}
		for range maxAccepts + 2 {
			l.dial()
		}
		for range maxAccepts + 2 {
			s := l.take().(*socket)
			for option, value := range want {
				if got, err := unix.GetsockoptInt(s.fd, option[0], option[1]); got != value || err != nil {
					t.Fatalf("keepalive of %d s: option %v is %d, want %d: %v", seconds, option, got, value, err)
				}
			}
			s.Close()
		}
	}
}

func TestIsLocal(t *testing.T) {
	everyFrontEnd(t, func(t *testing.T, l *loop) {
		onUnix := l.dialTo("unix", l.path)
		l.adopt(onUnix, l.take())
		if !IsLocal(onUnix.transport) || !IsLocal(l.connect().transport) {
			t.Error("a client on this machine is not local")
		}
	})
	for text, want := range map[string]bool{
		"127.0.0.1": true, "127.9.9.9": true, "::1": true, "::ffff:127.0.0.1": true,
		"192.0.2.127": false, "0.0.0.0": false, "2001:db8::1": false, "::ffff:192.0.2.1": false,
	} {
		var raw unix.RawSockaddrAny
		if address := netip.MustParseAddr(text); address.Is4() {
			*(*unix.RawSockaddrInet4)(unsafe.Pointer(&raw)) = unix.RawSockaddrInet4{Family: unix.AF_INET, Addr: address.As4()}
		} else {
			*(*unix.RawSockaddrInet6)(unsafe.Pointer(&raw)) = unix.RawSockaddrInet6{Family: unix.AF_INET6, Addr: address.As16()}
		}
		if got := IsLocal(&socket{loopback: isLoopback(&raw)}); got != want {
			t.Errorf("%s is local: %t", text, got)
		}
	}
}
