//go:build integration

package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

const (
	replicaServed  = "a read replica served records"
	replicaCrashed = "a node of a read replica crashed"
)

// replicaCluster is a read replica of the simulated cluster, with one or three nodes. Only its own faults strike it.
type replicaCluster struct {
	nodes  []*replicaNode
	bucket *objectstoretest.Faulty // the source's; it would accept writes
}

type replicaNode struct {
	id      int
	disks   *machine.Disks
	process atomic.Pointer[firn.Node]
}

func (n *replicaNode) host() string { return fmt.Sprint("replica", n.id) }

// readReplica attaches the bucket during the storm, and replays it while the replica's nodes crash.
func readReplica(a *actor) {
	c := &replicaCluster{bucket: objectstoretest.NewFaulty(a.bucket, func(call objectstoretest.Call, _ objectstoretest.Fault) {
		if op := call.Operation; op != objectstore.OpGet && op != objectstore.OpList && op != objectstore.OpStat {
			a.failf("the read replica has sent the request %v", call)
		}
	})}
	for id := range oneOf(a.random, 1, 1, 3) {
		n := &replicaNode{id: id + 1, disks: machine.NewDisks()}
		a.network.Delay(n.host(), clientHost, lan)
		for _, other := range c.nodes {
			a.network.Delay(n.host(), other.host(), lan)
		}
		c.nodes = append(c.nodes, n)
	}
	a.work(func(a *actor) {
		time.Sleep(upTo(a.random, 10*a.session))
		c.onAll(func(n *replicaNode) { c.start(a, n) })
		for time.Sleep(5 * time.Second); !a.over(); time.Sleep(upTo(a.random, 40*time.Second)) {
			c.strike(a, oneOf(a.random, c.nodes...))
		}
	})
	a.work(c.replay)
	a.work(func(a *actor) {
		for ; !a.over(); time.Sleep(time.Second) {
			c.checkLastChange(a)
		}
	})
	a.on(checking, func(a *actor) {
		c.checkCaughtUp(a)
		c.onAll(func(n *replicaNode) { _ = n.process.Swap(nil).Stop(context.Background()) }) // the last has no quorum
	})
}

func (c *replicaCluster) onAll(do func(*replicaNode)) {
	var all sync.WaitGroup
	for _, n := range c.nodes {
		all.Go(func() { do(n) })
	}
	all.Wait()
}

func (c *replicaCluster) start(a *actor, n *replicaNode) {
	var voters []string
	for _, voter := range c.nodes {
		voters = append(voters, fmt.Sprintf("%d@%s:9093", voter.id, voter.host()))
	}
	config, err := firn.LoadConfig(firn.Sources{Set: []string{
		setting("node.id", n.id), "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=" + strings.Join(voters, ","), "firn.http.listener=" + n.host() + ":9644",
		fmt.Sprintf("listeners=PLAINTEXT://%s:9092,CONTROLLER://%[1]s:9093", n.host()),
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT", "firn.data.dir=" + machine.DataDir,
		"firn.log.dirs.reserve.bytes=65536", "firn.attach=" + bucketURL, "firn.attach.poll.ms=700",
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=750",
	}})
	a.must("load the configuration of "+n.host(), err)
	a.network.PowerOn(n.host())
	dependencies := firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(restoredLog{a.trace}, nil)).With("host", n.host()),
		FS:     n.disks.Files, PebbleFS: n.disks.Metadata(), Bucket: n.disks.Bucket, Network: a.network.Host(n.host()),
		Sources: func(string) objectstore.Bucket { return c.bucket },
	}
	a.await(startTimeout, n.host()+" starts", func() {
		process, err := firn.Start(a.ended, config, dependencies)
		a.must("start "+n.host(), err)
		n.process.Store(process)
	})
}

func (c *replicaCluster) strike(a *actor, n *replicaNode) {
	if a.random.IntN(3) == 0 {
		a.tracef("the bucket is unreachable")
		c.bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		time.Sleep(upTo(a.random, 15*time.Second))
		c.bucket.SetRules()
		return
	}
	a.tracef("%s crashes", n.host())
	a.reach(replicaCrashed, 1)
	a.network.Kill(n.host())
	n.disks = n.disks.Clone(oneOf(a.random, machine.LoseNothing, machine.LoseAllUnsynced), a.random)
	if len(c.nodes) == 1 && a.random.IntN(2) == 0 {
		n.disks = machine.NewDisks()
	}
	_ = n.process.Swap(nil).Stop(context.Background()) // it is cut off
	time.Sleep(upTo(a.random, 6*time.Second))
	c.start(a, n)
}

func (c *replicaCluster) client(a *actor) *rawClient {
	var seeds []string
	for _, n := range c.nodes {
		seeds = append(seeds, n.host()+":9092")
	}
	return a.rawClient(kgo.SeedBrokers(seeds...))
}

// replay compares what the replica serves with the ledgers.
func (c *replicaCluster) replay(a *actor) {
	client := c.client(a)
	defer client.Close()
	for ; !a.over(); time.Sleep(upTo(a.random, 3*time.Second)) {
		p := oneOf(a.random, a.allPartitions()...)
		read, _ := client.scan(a, p, a.random.IntN(2) == 0) // what it has read before an error counts too
		judgeReplayed(a, p, read)
	}
}

func judgeReplayed(a *actor, p *partition, read contents) {
	read.asked = time.Time{} // a replica lags
	p.judge(a, read)
	a.reach(replicaServed, min(len(read.records), 1))
}
