package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/demo"
)

// serveDemo runs a broker on the demo's data in dir and prints its addresses. It stops the broker when ctx is done or
// the broker fails.
func serveDemo(ctx context.Context, out io.Writer, deps firn.Dependencies, dir, store string) error {
	cfg, err := configForDemo(dir, store,
		"listeners=PLAINTEXT://"+usualOrFree(ctx, demo.UsualKafka), "firn.http.listener="+usualOrFree(ctx, demo.UsualHTTP),
		"firn.registry.listener="+usualOrFree(ctx, devAddress(usualRegistryPort)))
	if err != nil {
		return err
	}
	running, err := startNode(ctx, cfg, deps)
	if err != nil {
		return fmt.Errorf("start a broker in %s: %w", dir, err)
	}
	nodes := []*firn.Node{running}
	if err = demo.WriteServing(out, running.Addr(), running.RegistryAddr(), running.ConsoleURL()); err == nil {
		err = waitForDev(ctx, nodes)
	}
	return errors.Join(err, stopDev(context.WithoutCancel(ctx), nodes))
}

// usualOrFree returns the usual address if it is free, and otherwise a loopback address with port 0.
func usualOrFree(ctx context.Context, usual string) string {
	if listener, err := new(net.ListenConfig).Listen(ctx, "tcp", usual); err == nil && listener.Close() == nil {
		return usual
	}
	return devAddress(0)
}
