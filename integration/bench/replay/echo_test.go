//go:build linux && integration

package replay

import (
	"context"
	"errors"
	"net"
	"os"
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
