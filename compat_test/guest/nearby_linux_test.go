package guest_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// distant is the round trip from which the manual asks for four times as much memory for a client.
const distant = 3 * time.Millisecond

// dialNearby returns a connection whose handshake has shown the server a nearby client. The guest's clock
// runs on while a busy host keeps the emulator waiting, which makes some handshakes look distant.
func dialNearby(ip string, port int) (net.Conn, error) {
	address := &syscall.SockaddrInet4{Addr: netip.MustParseAddr(ip).As4(), Port: port}
	for began := time.Now(); time.Since(began) < patience; {
		nc, handshake, err := dialTimed(address)
		if err != nil || handshake < distant {
			return nc, err
		}
		_ = nc.Close()
	}
	return nil, errors.New("the emulator is too slow for a nearby client")
}

// dialTimed times connect(2) alone, since the rest of net.Dial is slow under the emulator.
func dialTimed(address syscall.Sockaddr) (nc net.Conn, handshake time.Duration, err error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, 0, err
	}
	socket := os.NewFile(uintptr(fd), "socket")
	defer socket.Close()
	began := time.Now()
	err = syscall.Connect(fd, address)
	if handshake = time.Since(began); err != nil {
		return nil, 0, err
	}
	nc, err = net.FileConn(socket)
	return nc, handshake, err
}
