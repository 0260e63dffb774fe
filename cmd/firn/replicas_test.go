package main

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	node "github.com/firnlog/firn"
)

// startMember runs a node of a cluster of three, until stop is called or the test ends.
func startMember(t *testing.T, id, port int, dir string, settings ...string) (stop func() error, err error) {
	cfg, err := node.LoadConfig(node.Sources{DataDir: filepath.Join(dir, fmt.Sprint(id)), Set: append([]string{
		fmt.Sprint("node.id=", id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", port+id-1, port+id+99),
		fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d,3@127.0.0.1:%d", port+100, port+101, port+102),
		"firn.http.listener=127.0.0.1:0",
		// A stop looks like a death.
		"controlled.shutdown.enable=false", "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500",
		"firn.early.failover.enable=false", // so that all partitions change at once, when it is fenced
	}, settings...)})
	if err != nil {
		return nil, err
	}
	running, err := node.Start(t.Context(), cfg, node.Dependencies{})
	if err != nil {
		return nil, err
	}
	stop = sync.OnceValue(func() error { return running.Stop(context.Background()) })
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return stop, nil
}

// startThree runs a cluster of three. The shell talks to the first node; again starts one that was stopped.
func startThree(t *testing.T, settings ...string) (s shell, stops [3]func() error, again func(id int) error) {
	t.Helper()
	port, dir := freeRange(t, 3), t.TempDir()
	again = func(id int) (err error) {
		stops[id-1], err = startMember(t, id, port, dir, settings...)
		return err
	}
	var starts errgroup.Group
	for i := range stops {
		starts.Go(func() error { return again(i + 1) })
	}
	if err := starts.Wait(); err != nil {
		t.Fatal(err)
	}
	return shell{broker: fmt.Sprint("127.0.0.1:", port)}, stops, again
}
