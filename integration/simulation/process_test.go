//go:build integration

package simulation

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// process is a node from one start to its end.
type process struct {
	owner   *node
	begun   time.Time
	bucket  *objectstoretest.Faulty // the bucket as this process sees it
	started chan struct{}           // closed when Start has returned, and node and err are set
	node    *firn.Node
	err     error
	cancel  context.CancelFunc // ends the start and the supervision
	ending  atomic.Bool        // it has been told to stop, or has crashed
	stopped atomic.Bool        // end has been called
	crashed atomic.Bool        // what it still does reaches nobody
	mayExit atomic.Bool        // a disk has returned an error that it need not survive
}

// start starts a node that is down, and does not wait for it.
func (n *node) start() {
	a := n.s.actor("node")
	config, err := n.config()
	a.must("load the configuration of "+n.host(), err)
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{owner: n, begun: time.Now(), started: make(chan struct{}), cancel: cancel}
	p.bucket = objectstoretest.NewFaulty(n.s.damagedBucket(), func(objectstoretest.Call, objectstoretest.Fault) { p.awaitResume() })
	p.mayExit.Store(n.impairment.Load().full)
	n.mu.Lock()
	before := n.process
	n.process, n.changes = p, n.changes+1
	n.mu.Unlock()
	if before != nil {
		a.failf("%v is started twice", n)
	}
	a.tracef("%v starts", n)
	n.s.network.PowerOn(n.host())
	n.s.applyBucketFaults()
	dependencies := p.dependencies(n.s.equip)
	n.s.behind.Go(func() {
		if p.node, p.err = firn.Start(ctx, config, dependencies); p.err == nil && !p.ending.Load() {
			for _, started := range n.s.onStart {
				started(n, p.node)
			}
			n.noteUp()
		}
		close(p.started)
		p.supervise(ctx, a)
	})
}

func (p *process) dependencies(equipment []func(*node, *firn.Dependencies)) firn.Dependencies {
	n := p.owner
	n.mu.Lock()
	disks, boots := n.disks, n.boots
	n.mu.Unlock()
	dependencies := firn.Dependencies{
		Logger: slog.New(nodeLog{process: p}), Bucket: p.bucket,
		Network:  nodeNetwork{n.s.network.Host(n.host()), p},
		FS:       vfs.NewFaulty(vfs.NewGated(disks.Files, &disks.Gate), p.beforeFileOperation),
		PebbleFS: errorfs.Wrap(disks.Metadata(), errorfs.InjectorFunc(p.beforeDatabaseOperation)),
		Boot:     [16]byte{byte(n.id), byte(boots), 1},
		Now: func() time.Time {
			p.awaitResume()
			return time.Now().Add(time.Duration(n.ahead.Load()))
		},
	}
	if n.oldRelease.Load() {
		dependencies.Features = registration.FeaturesUpTo(feature.Lowest)
	}
	for _, equip := range equipment {
		equip(n, &dependencies)
	}
	dependencies.Bucket = machine.AsOpenedWith(dependencies.Bucket, func() { n.s.reach(readRepeated, 1) })
	return dependencies
}

// supervise fails the run if the process exits without a reason. If it has one, it is restarted, as by systemd.
func (p *process) supervise(ctx context.Context, a *actor) {
	n, cause := p.owner, p.err
	if cause == nil {
		select {
		case <-ctx.Done():
		case <-p.node.Failed():
			cause = p.node.Ready()
		}
	}
	if p.ending.Load() {
		return
	}
	if !a.excuse("exit-after-disk-error", p.mayExit.Load()) {
		a.failf("%v exits although no disk has failed: %v", n, cause)
	}
	a.tracef("%v exits", n)
	a.reach("a node exited after a disk error", 1)
	a.crash(machine.LoseNothing, n)
	before := n.changed()
	time.Sleep(3 * a.session)
	if n.changed() == before {
		n.start()
	}
}

func (n *node) changed() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changes
}

func (n *node) noteDown() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.changes++
	if n.back == nil {
		n.back = n.s.afflict(nodeDown, n, nil)
	}
}

func (n *node) noteUp() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.back != nil {
		n.back()
		n.back = nil
	}
}

// awaitServing fails the run unless the nodes finish their start.
func (a *actor) awaitServing(nodes ...*node) {
	for _, n := range nodes {
		a.within(startTimeout, n.host()+" serves", n.expectServing)
	}
}

func (n *node) expectServing() error {
	if n.serving() == nil {
		return errors.New("it is down or still starting")
	}
	return nil
}

// stop shuts a node down cleanly, or cancels its start. If that fails, the process is killed.
func (n *node) stop() error {
	n.noteDown()
	_, p := n.current()
	if p == nil {
		return nil
	}
	a := n.s.actor("node")
	a.tracef("%v stops", n)
	err := p.end()
	if p.crashed.Load() {
		return nil
	}
	if err != nil {
		a.crash(machine.LoseNothing, n)
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.process = nil
	return nil
}

// end stops the process. Only the first call waits for that.
func (p *process) end() error {
	p.ending.Store(true)
	if p.stopped.Swap(true) {
		return nil
	}
	p.cancel()
	// A Stop that times out leaves its goroutines to the end of the process. This one goes on after the kill.
	stopped := make(chan error, 1)
	p.owner.s.behind.Go(func() {
		<-p.started
		if p.err != nil { // a cancelled start may wait for a hung disk, too
			stopped <- nil
			return
		}
		stopped <- p.node.Stop(context.Background())
	})
	select {
	case err := <-stopped:
		return err
	case <-time.After(time.Minute):
		return errors.New("the shutdown has not ended within a minute")
	}
}

// stopAll stops all nodes at once. The last ones have no quorum left, so their errors do not count.
func (s *simulation) stopAll(a *actor) {
	var stopping sync.WaitGroup
	for _, n := range s.nodes() {
		stopping.Go(func() { _ = n.stop() })
	}
	a.await(10*time.Minute, "all nodes stop", stopping.Wait)
}

// crash ends nodes at one instant, and leaves their disks as a kill or a power loss does. A node may be down already.
// A strict seed only kills those whose power loss would permit a loss of committed records.
func (a *actor) crash(what machine.Loss, nodes ...*node) {
	if what == machine.LoseNothing {
		a.halt(what, nodes...)
		return
	}
	harmed := a.noteLoss(lostUnflushed, nodes...)
	a.halt(what, harmed...)
	if len(harmed) < len(nodes) {
		a.halt(machine.LoseNothing,
			slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return slices.Contains(harmed, n) })...)
	}
}

// halt is crash without telling the model.
func (a *actor) halt(what machine.Loss, nodes ...*node) {
	a.noteCrash(nodes)
	for _, n := range nodes { // what was acknowledged until now must be on the disks
		a.tracef("%v crashes: %v", n, what)
		n.noteDown()
		if _, p := n.current(); p != nil {
			p.ending.Store(true)
			p.crashed.Store(true)
			p.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		}
		if what == machine.LoseNothing {
			a.network.Kill(n.host())
		} else {
			a.network.PowerOff(n.host())
		}
	}
	for _, n := range nodes {
		disks, p := n.current()
		left := disks.Clone(what, rand.New(rand.NewPCG(a.random.Uint64(), 0)))
		n.mu.Lock()
		n.disks, n.process = left, nil
		if what != machine.LoseNothing {
			n.boots++
		}
		n.mu.Unlock()
		if p != nil {
			n.impair(func(*impairment) {}) // wakes what the process has waiting
			a.behind.Go(func() { _ = p.end() })
		}
	}
}
