package server

import (
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/vfs"
)

// Who comes while few descriptors are left is turned away, and the others go on.
func TestConnectionsLeaveDescriptorsToFiles(t *testing.T) {
	opened, err := network.TCP().Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	few := false
	listener := RetryingListener(opened, "HTTP", discard()).(*retryingListener)
	listener.door.leave = func() error {
		if few {
			few = false // the next one may come
			return vfs.ErrFewDescriptors
		}
		return nil
	}
	connect := func() (net.Conn, func() error) {
		client, err := network.TCP().Dial(t.Context(), opened.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		return client, func() error {
			_, err := client.Read(make([]byte, 1))
			return err
		}
	}
	_, turnedAway := connect()
	second, _ := connect()
	few = true
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if accepted.RemoteAddr().String() != second.LocalAddr().String() {
		t.Errorf("accepted %v", accepted.RemoteAddr())
	}
	if err := turnedAway(); err != io.EOF {
		t.Errorf("who was turned away reads %v", err)
	}
}

// failing is a listener with errors that package http would take for the end.
type failing struct {
	net.Listener
	left int
}

func (f *failing) Accept() (net.Conn, error) {
	f.left--
	if f.left >= 0 {
		return nil, syscall.ENOMEM
	}
	return f.Listener.Accept()
}

func TestAPatientListenerGivesNoErrorButItsEnd(t *testing.T) {
	opened, err := network.TCP().Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener := RetryingListener(&failing{opened, 3}, "HTTP", discard())
	client, err := network.TCP().Dial(t.Context(), opened.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := listener.Accept(); err == nil {
		t.Error("a closed listener accepts")
	}
}
