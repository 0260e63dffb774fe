package testbed

import (
	"context"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Process is a node from one start to its end.
type Process struct {
	Started chan struct{} // closed when Node or Err is set
	Node    *firn.Node
	Err     error

	cancel context.CancelFunc // ends the start
	log    processLog
}

// processLog drops what a node logs after its crash.
type processLog struct {
	to      io.Writer
	crashed atomic.Bool
}

func (l *processLog) Write(line []byte) (int, error) {
	if l.crashed.Load() {
		return len(line), nil
	}
	return l.to.Write(line)
}

// stop shuts the node down, or cancels its start. A failed start is not an error of the shutdown.
func (p *Process) stop(ctx context.Context) error {
	p.cancel()
	<-p.Started
	if p.Err != nil {
		return nil
	}
	return p.Node.Stop(ctx)
}

func (p *Process) stopWithin(patience time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return p.stop(ctx)
}

// launch starts the node in the background.
func (h *Host) launch(ctx context.Context) *Process {
	h.Helper()
	if h.Process != nil {
		h.Fatalf("%s is already running", h.Name)
	}
	p := &Process{Started: make(chan struct{}), log: processLog{to: h.Logs}}
	config, dependencies := h.Config(), h.dependencies(&p.log)
	ctx, p.cancel = context.WithCancel(ctx)
	h.Process = p
	go func() {
		defer close(p.Started)
		p.Node, p.Err = firn.Start(ctx, config, dependencies)
	}()
	return p
}

// Start starts the node and waits until it serves.
func (h *Host) Start() {
	h.Helper()
	p := h.launch(h.Ctx())
	<-p.Started
	h.Must(p.Err)
}

// Node returns the host's node, or nil while it is down or starting.
func (h *Host) Node() *firn.Node {
	if p := h.Process; p != nil {
		select {
		case <-p.Started:
			return p.Node
		default:
		}
	}
	return nil
}

// Stop shuts the node down, if it runs.
func (h *Host) Stop() {
	if h.Process != nil {
		_ = h.detach().stop(context.Background()) // it may have lost its controller
	}
}

// StopWithin shuts the running node down, and returns an error unless the shutdown is clean and in time.
func (h *Host) StopWithin(patience time.Duration) error { return h.detach().stopWithin(patience) }

// detach marks the host as down. The caller must stop the returned process.
func (h *Host) detach() (p *Process) {
	p, h.Process = h.Process, nil
	return p
}

// disconnect cuts the node off from the test's log, the bucket and, with unplug, the network. It must come before the
// disks are cloned, so that the clone has everything that was acknowledged.
func (h *Host) disconnect(unplug func(host string)) {
	if h.Process != nil {
		h.Process.log.crashed.Store(true)
	}
	h.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
	unplug(h.Name)
}

// Crash ends the node without a shutdown that its peers, disks or bucket could see. It clears the bucket's rules.
func (h *Host) Crash(loss machine.Loss) {
	h.disconnect(h.Network.Kill)
	h.Disks = h.Disks.Clone(loss, rand.New(rand.NewPCG(1, 2)))
	h.Stop()
	h.Bucket.SetRules()
}

// NewEpoch raises the leader epochs of a single node, by a restart without a clean shutdown.
func (h *Host) NewEpoch() {
	h.Crash(machine.LoseNothing)
	h.Start()
}
