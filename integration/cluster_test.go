//go:build integration

package integration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
)

// cluster is several nodes in a bubble of fake time: each on a host of its own, called "n" and its id, with its own
// disks, and one bucket for all. A node may be started, stopped, crashed, wiped and cut off as often as a scenario
// wants; the clients live on.
type cluster struct {
	bubble
	voters   []int    // of the settings of nodes that are started from now on
	settings []string // of all nodes
	bucket   *objectstore.Memory
	members  map[int]*member
	ended    sync.WaitGroup // nodes that have crashed, and still have to notice
	// logSyncs is how long a sync of a log takes. Disks can become slow only if it is set. Pebble's syncs take no time: it
	// holds a mutex during some, and a second writer would freeze the bubble. The simulation delays those too.
	logSyncs time.Duration
	says     io.Writer // gets what the nodes log
	// bucketFault is what happens to all that nodes ask of the bucket; see breakBucket.
	bucketFault *objectstore.Fault
	firewall    firewall
	// wrongAddresses are where nodes connect in place of some addresses; see swapBrokerAddresses.
	wrongAddresses atomic.Pointer[map[string]string]
	httpLogin      string // USER:PASSWORD@ for HTTP requests; empty: none
	exports        exports
}

// member is a node, whether it runs or not.
type member struct {
	id       int      // of its host
	nodeID   int      // the same, but for a copy of another node
	settings []string // beside those of all nodes
	// powerCuts are those that the host has had: what was written before the last one may be lost.
	powerCuts int
	store     string // firn.object.store; empty: the node has none, and a folder of its disks stands in for one
	disks     *disks
	bucket    *objectstore.Faulty    // as the node that runs sees it
	struck    chan struct{}          // has room for one: a fault has struck a call of the bucket
	run       *nodeRun               // nil: it does not run
	ahead     *atomic.Int64          // of the true time, by its wall clock, in nanoseconds
	slow      *atomic.Int64          // a sync of its disks takes so much longer, in nanoseconds
	hung      *hungDisks             // nil: its disks cannot hang
	failFile  func(vfs.Op) error     // may fail operations on its logs; set before a start
	features  []command.FeatureRange // of an older release; nil: this one's
}

// nodeRun is a node from one start to its end.
type nodeRun struct {
	started chan struct{} // closed when Start has returned
	node    *firn.Node
	err     error
	giveUp  context.CancelFunc // ends the start
	dead    atomic.Bool        // it has crashed: what it says does not count
	says    io.Writer
}

// Write takes the lines that the node logs.
func (r *nodeRun) Write(line []byte) (int, error) {
	if r.dead.Load() {
		return len(line), nil
	}
	return r.says.Write(line)
}

// sharedStore is the URL of the bucket that all nodes have.
const sharedStore = "s3://shared"

// lan is how long a packet takes between two hosts. Where a round trip takes no time, a client that asks again and again
// keeps time from passing at all.
const lan = 200 * time.Microsecond

// inCluster plays a scenario with nodes that are not started yet. The first ones, 1 to voters, keep the metadata. The
// seed decides on what the scenario leaves to chance, and FIRN_SEED takes its place.
func inCluster(t *testing.T, seed uint64, voters int, settings []string, body func(c *cluster)) {
	t.Helper()
	if text := os.Getenv("FIRN_SEED"); text != "" {
		seed = try(strconv.ParseUint(text, 10, 64)).orFail(t)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("again: FIRN_SEED=%d go test -tags integration ./integration -run '%s'", seed, anchored(t.Name()))
		}
	})
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{
			bubble: newBubble(t, seed), settings: settings, bucket: objectstore.NewMemory(), members: map[int]*member{},
			says: t.Output(),
		}
		for id := range voters {
			c.voters = append(c.voters, id+1)
			c.brokers = append(c.brokers, address(id+1))
		}
		t.Cleanup(c.end)
		body(c)
	})
}

// anchored is a pattern that fits one test only.
func anchored(name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return strings.Join(parts, "/")
}

func host(id int) string    { return fmt.Sprint("n", id) }
func address(id int) string { return host(id) + ":9092" }

// end stops what runs. The nodes that cannot stop in order, since a scenario has left them without a quorum, are given
// up after a while.
func (c *cluster) end() {
	for _, id := range c.running() {
		c.endRun(c.members[id], time.Minute)
	}
	c.ended.Wait()
}

// member finds a node, or makes one on empty disks.
func (c *cluster) member(id int) *member {
	m := c.members[id]
	if m == nil {
		m = &member{
			id: id, nodeID: id, store: sharedStore, disks: newDisks(), struck: make(chan struct{}, 1),
			ahead: new(atomic.Int64), slow: new(atomic.Int64),
		}
		for _, other := range c.members {
			c.network.Delay(host(id), host(other.id), lan)
		}
		c.network.Delay(host(id), c.clientHost, lan)
		c.members[id] = m
	}
	return m
}

// running are the ids of the nodes that were started, in order.
func (c *cluster) running() (ids []int) {
	for id, m := range c.members {
		if m.run != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// others are the nodes that run, without some.
func (c *cluster) others(than ...int) []int {
	return slices.DeleteFunc(c.running(), func(id int) bool { return slices.Contains(than, id) })
}

// config is that of a node: what Kafka's documents have for KRaft, and everything in little memory.
func (c *cluster) config(m *member) firn.Config {
	c.t.Helper()
	voters := make([]string, len(c.voters))
	for i, id := range c.voters {
		voters[i] = fmt.Sprintf("%d@%s:9093", id, host(id))
	}
	name := host(m.id)
	settings := []string{
		fmt.Sprint("node.id=", m.nodeID),
		"controller.quorum.voters=" + strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"advertised.listeners=PLAINTEXT://" + address(m.id),
		"firn.http.listener=" + name + ":9644", "firn.http.write=true", "firn.data.dir=" + dataDir,
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000",
		"firn.log.dirs.reserve.bytes=65536", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
	}
	if slices.Contains(c.voters, m.nodeID) {
		settings = append(settings, "process.roles=broker,controller",
			fmt.Sprintf("listeners=PLAINTEXT://%s:9092,CONTROLLER://%s:9093", name, name))
	} else {
		settings = append(settings, "process.roles=broker", fmt.Sprintf("listeners=PLAINTEXT://%s:9092", name))
	}
	if m.store != "" {
		settings = append(settings, "firn.object.store="+m.store)
	}
	settings = slices.Concat(settings, c.settings, m.settings)
	config := try(firn.LoadConfig(firn.Sources{Set: settings})).orFail(c.t)
	return config
}

// start starts nodes on the disks that they had before, or on empty ones, and does not wait for them: ready does.
func (c *cluster) start(ids ...int) {
	c.t.Helper()
	for _, id := range ids {
		m := c.member(id)
		if m.run != nil {
			c.t.Fatalf("node %d runs already", id)
		}
		c.network.PowerOn(host(id))
		ctx, cancel := context.WithCancel(context.Background())
		run := &nodeRun{started: make(chan struct{}), giveUp: cancel, says: c.says}
		m.run = run
		config, dependencies := c.config(m), c.exports.addTo(c.dependencies(m), host(id))
		go func() {
			defer close(run.started)
			run.node, run.err = firn.Start(ctx, config, dependencies)
		}()
	}
}

// dependencies are what a node touches: all of it can be taken away.
func (c *cluster) dependencies(m *member) firn.Dependencies {
	files := vfs.NewGated(m.disks.Files, &m.disks.Gate)
	metadata := m.disks.Metadata()
	if logSyncs := c.logSyncs; logSyncs > 0 {
		files = vfs.NewSlowSync(files, func() time.Duration { return logSyncs + time.Duration(m.slow.Load()) })
	}
	if m.failFile != nil {
		files = vfs.NewFaulty(files, m.failFile)
	}
	if m.hung != nil {
		files, metadata = m.hung.wrap(files, metadata)
	}
	bucket := c.bucket
	if m.store != sharedStore {
		bucket = m.disks.Bucket
	}
	m.bucket = objectstore.NewFaulty(bucket, m.noteFault)
	if c.bucketFault != nil {
		m.bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: *c.bucketFault})
	}
	logger := slog.New(slog.NewTextHandler(m.run, &slog.HandlerOptions{Level: slog.LevelInfo}))
	return firn.Dependencies{
		Logger: logger.With("on", host(m.id)), FS: files, PebbleFS: metadata,
		Network: firewalled{staleNames{c.network.Host(host(m.id)), &c.wrongAddresses}, &c.firewall},
		Bucket:  asOpened(m.bucket), Features: m.features,
		Boot: [16]byte{byte(m.id), byte(m.powerCuts), 1},
		Now:  func() time.Time { return time.Now().Add(time.Duration(m.ahead.Load())) },
	}
}

// ready waits until nodes serve: all those that run, if none are named.
func (c *cluster) ready(ids ...int) {
	c.t.Helper()
	const patience = time.Minute
	if len(ids) == 0 {
		ids = c.running()
	}
	late := time.After(patience)
	for _, id := range ids {
		run := c.members[id].run
		select {
		case <-run.started:
			if run.err != nil {
				c.t.Fatalf("node %d does not start: %v", id, run.err)
			}
		case <-late:
			c.t.Fatalf("node %d does not serve after %v", id, patience)
		}
	}
}

// serves reports whether a node has started and has not given up since.
func (c *cluster) serves(id int) bool {
	run := c.members[id].run
	select {
	case <-run.started:
	default:
		return false
	}
	if run.err != nil {
		return false
	}
	select {
	case <-run.node.Failed():
		return false
	default:
		return true
	}
}

// begin starts nodes and waits for them.
func (c *cluster) begin(ids ...int) {
	c.t.Helper()
	c.start(ids...)
	c.ready(ids...)
}

// waits checks that a node that was started does not serve within a time. It gives the node up, and what it says it has
// waited for must have these words.
func (c *cluster) waits(id int, within time.Duration, words ...string) {
	c.t.Helper()
	run := c.members[id].run
	select {
	case <-run.started:
		c.t.Fatalf("node %d does not wait: %v", id, cmp.Or(run.err, errors.New("it serves")))
	case <-time.After(within):
	}
	run.giveUp()
	<-run.started
	c.members[id].run = nil
	for _, word := range words {
		if !strings.Contains(run.err.Error(), word) {
			c.t.Errorf("node %d does not say %q: %v", id, word, run.err)
		}
	}
}

// stop stops nodes in order, all at the same time.
func (c *cluster) stop(ids ...int) {
	c.t.Helper()
	var stopping sync.WaitGroup
	for _, id := range ids {
		m := c.members[id]
		stopping.Go(func() {
			if err := c.endRun(m, time.Minute); err != nil {
				c.t.Errorf("node %d does not stop in order: %v", id, err)
			}
		})
	}
	stopping.Wait()
}

// endRun ends what runs of a node.
func (c *cluster) endRun(m *member, patience time.Duration) error {
	run := m.run
	m.run = nil
	select {
	case <-run.started:
	default:
		run.giveUp()
		<-run.started
	}
	run.giveUp()
	if run.err != nil {
		return nil // it was told to ready, or nobody wanted to know
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return run.node.Stop(ctx)
}

// restart stops nodes in order and starts them again.
func (c *cluster) restart(ids ...int) {
	c.t.Helper()
	c.stop(ids...)
	c.begin(ids...)
}

// crash ends nodes at one instant, as a kill or a power cut does, and leaves their disks accordingly. What the nodes
// still do reaches nothing and nobody.
func (c *cluster) crash(what loss, ids ...int) {
	c.t.Helper()
	for _, id := range ids { // what was acknowledged until now must be on the disks
		c.members[id].run.dead.Store(true)
		c.members[id].bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
		if what == loseNothing {
			c.network.Kill(host(id))
		} else {
			c.network.PowerOff(host(id))
		}
	}
	for _, id := range ids {
		m := c.members[id]
		if what != loseNothing {
			m.powerCuts++
		}
		left := m.disks.Clone(what, rand.New(rand.NewPCG(c.random.Uint64(), uint64(id))))
		dead := *m
		m.disks, m.run = left, nil
		c.ended.Go(func() { _ = c.endRun(&dead, time.Minute) })
	}
}

// wipe gives nodes that do not run empty disks.
func (c *cluster) wipe(ids ...int) {
	for _, id := range ids {
		c.members[id].disks = newDisks()
	}
}

// copyOf makes a node on another host that has a copy of the disks of one that runs, and its id.
func (c *cluster) copyOf(id, number int) {
	m := c.member(number)
	m.nodeID = id
	m.disks = c.members[id].disks.Clone(loseNothing, c.random)
}

// clientOf is a client that knows one node at first.
func (c *cluster) clientOf(id int, options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	return c.client(append([]kgo.Opt{kgo.SeedBrokers(address(id))}, options...)...)
}
