package replication_test

import (
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/cellserver/cellserver/internal/testutil/testenv"
)

// A link is the network between a server and those who reach it by the link's port. It can be slow, and it can be cut: then what is
// under way stays there, and nobody is told.
type link struct {
	port   string
	target string
	delay  time.Duration // each way, and up to twice that while there is much to carry

	passing sync.RWMutex // held for writing while the link is cut
}

// linkTo opens a link to a server on this machine.
func linkTo(t testing.TB, target string, delay time.Duration) *link {
	t.Helper()
	l := &link{target: target, delay: delay}
	l.port = strconv.Itoa(testenv.ServeOnLoopback(t, l.connect).Port)
	return l
}

func (l *link) connect(near net.Conn) {
	defer near.Close()
	l.passing.RLock()
	far, err := net.Dial("tcp", l.target)
	l.passing.RUnlock()
	if err != nil {
		return
	}
	defer far.Close()
	go l.carry(near, far)
	l.carry(far, near)
}

// carry moves bytes until one end closes, and then closes the other.
func (l *link) carry(to, from net.Conn) {
	defer to.Close()
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		time.Sleep(l.delay)
		l.passing.RLock()
		_, err = to.Write(buffer[:n])
		l.passing.RUnlock()
		if err != nil {
			return
		}
	}
}

func (l *link) cut()  { l.passing.Lock() }
func (l *link) heal() { l.passing.Unlock() }
