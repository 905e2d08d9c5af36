package testenv

import (
	"net"
	"testing"
)

func TestReservedPortIsUsableAndNotGivenTwice(t *testing.T) {
	port := FreePort(t)
	if _, err := reserve(port); err == nil {
		t.Errorf("port %d was reserved twice", port)
	}
	listener, err := net.Listen("tcp", Address(port))
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
}

func TestPortInUseIsNotReserved(t *testing.T) {
	listener, err := net.Listen("tcp", Address(0))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if _, err := reserve(listener.Addr().(*net.TCPAddr).Port); err == nil {
		t.Errorf("%v was reserved", listener.Addr())
	}
}
