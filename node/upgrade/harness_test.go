package upgrade

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/quorum"
	"github.com/firnlog/firn/metastore/state"
)

const session = 9 * time.Second

// A release is simulated by the highest level that its store reports. Only this one runs the upgrade. Older ones stop
// at a command of level 12.
const (
	older    = feature.Lowest - 1
	previous = feature.Lowest
	this     = feature.Lowest + 1
)

// cluster has the voters 1 to 3. Other nodes are observers.
type cluster struct {
	*testing.T
	network *network.Memory
	level   int16 // at which the cluster is created
	nodes   map[kafka.BrokerID]*node
}

type node struct {
	*metastore.Store
	disk     *vfs.MemFS
	stop     func()
	upgraded chan error // receives the result of Run

	ended    atomic.Bool   // an older release has met a command that it cannot decode
	sawRaise atomic.Bool   // an older release has applied the raise before that
	freeze   chan struct{} // a send stops Run at its next log line, for the time of frozenFor
}

const frozenFor = session + 2*time.Second

// hook is a log handler that passes every record to a function.
type hook func(slog.Record)

func (hook) Enabled(context.Context, slog.Level) bool        { return true }
func (h hook) Handle(_ context.Context, r slog.Record) error { h(r); return nil }
func (h hook) WithAttrs([]slog.Attr) slog.Handler            { return h }
func (h hook) WithGroup(string) slog.Handler                 { return h }

// applyAsOlder calls end when the store applies a command that releases before 0.8 lack.
func (n *node) applyAsOlder(end func()) hook {
	return func(r slog.Record) {
		r.Attrs(func(attr slog.Attr) bool {
			applied, _ := attr.Value.Any().(metastore.AppliedCommand)
			switch cmd := applied.Command.(type) {
			case command.SaveOutcome, command.RaiseCeiling:
				n.ended.Store(true)
				end()
			case command.SetFeatureLevel:
				n.sawRaise.Store(cmd.Level >= feature.Lowest && !n.ended.Load())
			}
			return true
		})
	}
}

func (n *node) freezeIfAsked(slog.Record) {
	select {
	case <-n.freeze:
		time.Sleep(frozenFor)
	default:
	}
}

// inCluster runs a test on a cluster that an older release has created at a level, and still runs.
func inCluster(t *testing.T, level int16, ids []kafka.BrokerID, test func(c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, network: network.NewMemory(), level: level, nodes: map[kafka.BrokerID]*node{}}
		defer c.stop(ids...)
		c.start(older, ids...)
		time.Sleep(10 * time.Second)
		for _, id := range ids {
			c.propose(1, command.AdmitBroker{ID: id, Replaces: -1, Features: featuresOf(older)})
		}
		test(c)
	})
}

func featuresOf(release int16) []command.FeatureRange {
	return []command.FeatureRange{{Name: feature.Name, Max: release}}
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) propose(id kafka.BrokerID, cmd command.Command) {
	c.Helper()
	_, err := c.nodes[id].Propose(c.Context(), cmd)
	c.check(err)
}

// start starts nodes with a release. It first stops those that run.
func (c *cluster) start(release int16, ids ...kafka.BrokerID) {
	c.stop(ids...)
	for _, id := range ids {
		n := &node{disk: vfs.NewMem(), upgraded: make(chan error, 1), freeze: make(chan struct{})}
		if before := c.nodes[id]; before != nil {
			n.disk = before.disk
		}
		c.nodes[id] = n
		c.run(n, id, release)
	}
}

func (c *cluster) run(n *node, id kafka.BrokerID, release int16) {
	host, logger := c.network.Host(fmt.Sprint("n", id)), slog.New(slog.DiscardHandler)
	peers := &metastore.Cluster{Features: featuresOf(release), InitialLevel: release, Network: host}
	if len(c.nodes) == 1 { // the founder's first start
		peers.InitialLevel = c.level
	}
	ctx, cancel := context.WithCancel(context.Background())
	if release <= older {
		logger = slog.New(n.applyAsOlder(cancel))
	}
	if release == this {
		peers.LowestLevel = feature.Lowest
	}
	for voter := range kafka.BrokerID(3) {
		peers.Voters = append(peers.Voters, quorum.Voter{ID: voter + 1, Address: fmt.Sprintf("n%d:9093", voter+1)})
	}
	db, err := state.Open(state.Options{FS: n.disk, Dir: "state", Logger: logger, OnFatal: func(err error) { c.Error(err) }})
	c.check(err)
	peers.Listener, err = host.Listen(c.Context(), ":9093")
	c.check(err)
	n.Store, err = metastore.Open(metastore.Options{FS: n.disk, Dir: "raft", NodeID: id, State: db, Logger: logger, Cluster: peers})
	c.check(err)
	var running sync.WaitGroup
	var failure error
	running.Go(func() { failure = n.Store.Run(ctx) })
	if release == this {
		running.Go(func() { n.upgraded <- Run(ctx, n.Store, session, slog.New(hook(n.freezeIfAsked))) })
	}
	n.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		c.check(errors.Join(failure, n.Close(), db.Close()))
	})
}

func (c *cluster) stop(ids ...kafka.BrokerID) {
	for _, id := range ids {
		if n := c.nodes[id]; n != nil {
			n.stop()
		}
	}
}

// leader returns the quorum leader according to a node.
func (c *cluster) leader(id kafka.BrokerID) kafka.BrokerID { return c.nodes[id].Image().Controller }

// expectWaiting checks that a node is at the cluster's first level, and gives a reason with the words.
func (c *cluster) expectWaiting(id kafka.BrokerID, words ...string) {
	c.Helper()
	n := c.nodes[id]
	if level := n.Image().FeatureLevel(feature.Name); level != c.level || len(n.upgraded) > 0 {
		c.Fatalf("node %d is at level %d, and does not wait", id, level)
	}
	for _, word := range words {
		if !strings.Contains(n.Waits(), word) {
			c.Errorf("node %d does not say %q: %s", id, word, n.Waits())
		}
	}
}

// expectUpgraded checks that Run has succeeded on nodes.
func (c *cluster) expectUpgraded(ids ...kafka.BrokerID) {
	c.Helper()
	for _, id := range ids {
		n := c.nodes[id]
		if len(n.upgraded) == 0 {
			c.Fatalf("node %d waits: %s", id, n.Waits())
		}
		c.check(<-n.upgraded)
		if level := n.Image().FeatureLevel(feature.Name); level != feature.Lowest || strings.Contains(n.Waits(), "level") {
			c.Errorf("node %d is at level %d: %s", id, level, n.Waits())
		}
	}
}
