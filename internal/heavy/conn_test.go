package heavy

import (
	"errors"
	"math"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// countedSockets returns a stepped TCP connection beside live traffic, its peer, and the number of turns taken.
func countedSockets(t *testing.T) (stepped net.Conn, peer *net.TCPConn, turns *int) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	near, err := net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if peer, err = listener.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	machine, turns := InMemory(), new(int)
	machine.GiveWay = func() time.Duration { *turns++; return 0 }
	b := New(machine)
	b.liveUntil.Store(math.MaxInt64)
	return b.Conn(near), peer, turns
}

func TestASocketTakesItsTurnOnlyWhenDataHasArrived(t *testing.T) {
	stepped, peer, turns := countedSockets(t)
	got := make([]byte, 8)
	stepped.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := stepped.Read(got); !errors.Is(err, os.ErrDeadlineExceeded) || *turns != 0 {
		t.Errorf("a read without data took %d turns and returned %v", *turns, err)
	}
	stepped.SetReadDeadline(time.Time{})
	peer.Write([]byte("x"))
	if n, err := stepped.Read(got); n != 1 || err != nil || *turns != 1 {
		t.Errorf("a read took %d turns and returned %d, %v", *turns, n, err)
	}
}

func TestAResetIsNotTakenForTheEndOfAStream(t *testing.T) {
	stepped, peer, _ := countedSockets(t)
	peer.SetLinger(0)
	peer.Close()
	if _, err := stepped.Read(make([]byte, 8)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("got %v, want a reset", err)
	}
}
