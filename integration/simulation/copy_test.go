//go:build integration

package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// diskSnapshot is the disks of all nodes and the bucket at one instant.
type diskSnapshot struct {
	image  *image.Image
	nodes  []*node
	disks  []*machine.Disks
	bucket *objectstore.Memory
}

// snapshotDisks waits for a calm cluster whose metadata is wanted. It returns nil if the storm ends first.
func (a *actor) snapshotDisks(wanted func(*image.Image) bool) *diskSnapshot {
	for time.Sleep(upTo(a.random, 20*a.session)); !a.over(); time.Sleep(a.session) {
		sleepAlone(time.Millisecond)
		s := &diskSnapshot{image: a.newestImage(), nodes: a.nodes()}
		a.faults.mu.Lock()
		maintained := a.faults.claimed[maintenance]
		a.faults.mu.Unlock()
		if _, calm := a.calmSince(); !calm || maintained || s.image == nil || !wanted(s.image) ||
			slices.ContainsFunc(s.nodes, func(n *node) bool { return n.serving() == nil }) {
			continue
		}
		for _, n := range s.nodes {
			disks, _ := n.current()
			s.disks = append(s.disks, disks.Clone(machine.LoseNothing, rand.New(rand.NewPCG(a.random.Uint64(), 0))))
		}
		s.bucket = a.bucket.Clone()
		a.tracef("took a snapshot of all disks at index %d", s.image.Index)
		return s
	}
	return nil
}

// clusterCopy is a second cluster that runs from a disk snapshot, on a network of its own and without clients.
type clusterCopy struct {
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	serving []*firn.Node
	errs    []error                // of starts
	writes  []objectstoretest.Call // that may have changed the bucket
}

func (a *actor) startCopy(name string, s *diskSnapshot, bucket objectstore.Bucket) *clusterCopy {
	ctx, cancel := context.WithCancel(context.Background())
	c, hosts := &clusterCopy{cancel: cancel}, network.NewMemory()
	for i, n := range s.nodes {
		for _, other := range s.nodes[:i] {
			hosts.Delay(n.host(), other.host(), lan)
		}
		config, err := n.config()
		a.must("load the configuration of "+n.host(), err)
		disks := s.disks[i].Clone(machine.LoseNothing, rand.New(rand.NewPCG(a.random.Uint64(), 0)))
		dependencies := firn.Dependencies{
			Logger: slog.New(slog.NewTextHandler(restoredLog{a.trace}, nil)).With("host", name+"-"+n.host()),
			FS:     disks.Files, PebbleFS: disks.Metadata(), Network: hosts.Host(n.host()),
			Bucket: machine.AsOpened(objectstoretest.NewFaulty(bucket, c.note)),
		}
		c.running.Go(func() {
			process, err := firn.Start(ctx, config, dependencies)
			c.mu.Lock()
			if err != nil {
				c.errs = append(c.errs, err)
			} else if n.broker {
				c.serving = append(c.serving, process)
			}
			c.mu.Unlock()
			if err == nil {
				<-ctx.Done()
				_ = process.Stop(context.Background()) // the last nodes have no quorum left
			}
		})
	}
	return c
}

func (c *clusterCopy) note(call objectstoretest.Call, _ objectstoretest.Fault) {
	if slices.Contains([]objectstore.Operation{objectstore.OpPut, objectstore.OpPutIfAbsent, objectstore.OpDelete},
		call.Operation) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.writes = append(c.writes, call)
	}
}

func (c *clusterCopy) written() []objectstoretest.Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.writes)
}

// finds returns an error unless health has a finding, or a start has failed with the command that helps.
func (c *clusterCopy) finds(check string) error {
	c.mu.Lock()
	serving, errs := slices.Clone(c.serving), slices.Clone(c.errs)
	c.mu.Unlock()
	if slices.ContainsFunc(errs, namesAdoption) {
		return nil
	}
	var checks []string
	for _, process := range serving[:min(len(serving), 1)] {
		for _, finding := range product.Inspect(process).Health(context.Background()).Findings {
			checks = append(checks, finding.Check)
		}
	}
	if !slices.Contains(checks, check) {
		return fmt.Errorf("%d brokers serve and find %v; starts have failed with %v", len(serving), checks, errs)
	}
	return nil
}

func (a *actor) stopCopy(c *clusterCopy) {
	c.cancel()
	a.await(10*time.Minute, "the copy of the cluster stops", c.running.Wait)
}
