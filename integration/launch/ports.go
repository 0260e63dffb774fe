package launch

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
)

// The kernel picks none of these ports by default, neither for a connection nor for a listener on port 0.
// The archives of integration/upgrade have fixed ports below them, which would block a listener on all addresses.
const firstPort, portCount = 22000, 10000

var reserved struct {
	sync.Mutex
	tried   int
	sockets []net.PacketConn // open until the process ends
}

// FreePorts returns TCP ports that nobody listens on. A UDP socket on each keeps it from other callers, also in other
// processes, so it stays free while a node starts or restarts.
func FreePorts(ctx context.Context, count int) (ports []int, err error) {
	reserved.Lock()
	defer reserved.Unlock()
	var config net.ListenConfig
	for ; len(ports) < count; reserved.tried++ {
		if reserved.tried == portCount {
			return nil, fmt.Errorf("no port from %d to %d is free: %w", firstPort, firstPort+portCount-1, err)
		}
		port := firstPort + (os.Getpid()*101+reserved.tried)%portCount
		address := fmt.Sprint("127.0.0.1:", port)
		var socket net.PacketConn
		if socket, err = config.ListenPacket(ctx, "udp", address); err != nil {
			continue
		}
		reserved.sockets = append(reserved.sockets, socket)
		var listener net.Listener
		if listener, err = config.Listen(ctx, "tcp", address); err == nil && listener.Close() == nil {
			ports = append(ports, port)
		}
	}
	return ports, nil
}
