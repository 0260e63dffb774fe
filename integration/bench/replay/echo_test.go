//go:build linux && integration

package replay

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"sync"
	"testing"
	"time"
)

func TestEchoAnswersAnOpenLoopThatSendsNothingEarly(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- Echo(ctx, listener) }()
	produced, err := Produce{
		Address: listener.Addr().String(), Topic: EchoTopic, Partitions: 2, Acks: AcksLeader, Connections: 2, InFlight: 5,
		Batch: Batch{Data: make([]byte, 100<<10)}, Requests: 11, PerSecond: 200,
	}.Run(ctx)
	stop()
	if err := errors.Join(err, <-served); err != nil {
		t.Fatal(err)
	}
	if produced.Latency.Count() != 11 || produced.Elapsed < 50*time.Millisecond {
		t.Errorf("%d answers in %v", produced.Latency.Count(), produced.Elapsed)
	}
}

func TestAnAlarmEndsWithItsContext(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	due, err := newAlarm(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer due.close()
	stop()
	if err := due.wait(time.Now().Add(time.Hour)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the wait ends with %v", err)
	}
}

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
