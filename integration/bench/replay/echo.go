//go:build linux

package replay

import (
	"bufio"
	"context"
	"encoding/binary"
	"net"
	"sync"
)

// EchoTopic is the topic of a Produce that goes to Echo.
const EchoTopic = "echo"

// Echo is the least that a server can do for a Produce: it reads each request and answers that all is well. It closes
// the listener and returns when the context ends.
func Echo(ctx context.Context, listener net.Listener) error {
	var connections sync.WaitGroup
	defer connections.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { listener.Close() })
	for {
		conn, err := listener.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			return err
		}
		connections.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			echo(conn)
		})
	}
}

// echo serves a connection until it fails, which its client reports.
func echo(conn net.Conn) {
	// As much of a response to Produce as this package reads, without an error.
	answer := make([]byte, beforeProducedName+len(EchoTopic)+behindProducedName+2)
	binary.BigEndian.PutUint32(answer, uint32(len(answer)-4))
	requests := bufio.NewReaderSize(conn, 64<<10)
	for {
		size, err := requests.Peek(4)
		if err != nil {
			return
		}
		if _, err := requests.Discard(4 + int(binary.BigEndian.Uint32(size))); err != nil {
			return
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}
