//go:build integration

package launch

import (
	"fmt"
	"net"
	"testing"
)

func TestAFreePortIsReservedAndOutsideTheEphemeralRange(t *testing.T) {
	ports, err := FreePorts(t.Context(), 3)
	if err != nil || len(ports) != 3 {
		t.Fatalf("got %v, %v", ports, err)
	}
	var config net.ListenConfig
	for _, port := range ports {
		address := fmt.Sprint("127.0.0.1:", port)
		if port >= 32768 {
			t.Errorf("a connection may take port %d", port)
		}
		if socket, err := config.ListenPacket(t.Context(), "udp", address); err == nil {
			socket.Close()
			t.Errorf("another process can reserve port %d", port)
		}
		listener, err := config.Listen(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		listener.Close()
	}
}
