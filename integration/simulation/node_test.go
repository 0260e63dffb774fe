package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	clientHost = "client"
	bucketURL  = "s3://shared"
	// lan is the delay between two hosts. Without one, a client that retries at once would keep time from passing.
	lan = 200 * time.Microsecond
)

// node is a member of the cluster on a host of its own, whether it runs or not.
type node struct {
	s             *simulation
	id            int
	broker, voter bool
	settings      []string     // override those of all nodes
	ahead         atomic.Int64 // how far its wall clock is ahead, in nanoseconds
	syncTime      atomic.Int64 // of its log disk, in nanoseconds

	mu      sync.Mutex // guards the fields below
	disks   *machine.Disks
	boots   int
	process *process // nil while it is down
}

// process is a node from one start to its end.
type process struct {
	owner   *node
	bucket  *objectstore.Faulty // the bucket as this process sees it
	started chan struct{}       // closed when Start has returned, and node and err are set
	node    *firn.Node
	err     error
	cancel  context.CancelFunc // ends the start
	crashed atomic.Bool        // what it still does reaches nobody
}

// addNode adds a node with empty disks, and does not start it.
func (s *simulation) addNode(broker, voter bool) *node {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := &node{s: s, id: len(s.members) + 1, broker: broker, voter: voter, disks: machine.NewDisks()}
	n.syncTime.Store(int64(between(s.plan.random("sync time", n.id), time.Millisecond, 4*time.Millisecond)))
	for _, other := range s.members {
		s.network.Delay(n.host(), other.host(), lan)
	}
	s.network.Delay(n.host(), clientHost, lan)
	s.members = append(s.members, n)
	return n
}

// nodes returns all nodes in the order of their ids, which start at 1.
func (s *simulation) nodes() []*node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.members)
}

func (s *simulation) brokers() []*node {
	return slices.DeleteFunc(s.nodes(), func(n *node) bool { return !n.broker })
}

func (s *simulation) voters() []*node {
	return slices.DeleteFunc(s.nodes(), func(n *node) bool { return !n.voter })
}

func (n *node) host() string    { return fmt.Sprint("n", n.id) }
func (n *node) String() string  { return n.host() }
func (n *node) address() string { return n.host() + ":9092" }

// current returns the node's disks, and its process if it has one.
func (n *node) current() (*machine.Disks, *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.disks, n.process
}

// serving returns the node if it has started, and otherwise nil.
func (n *node) serving() *firn.Node {
	_, p := n.current()
	if p == nil {
		return nil
	}
	select {
	case <-p.started:
		return p.node
	default:
		return nil
	}
}

func (n *node) config() (firn.Config, error) {
	var voters, roles, listeners []string
	for _, voter := range n.s.voters() {
		voters = append(voters, fmt.Sprintf("%d@%s:9093", voter.id, voter.host()))
	}
	settings := []string{
		fmt.Sprint("node.id=", n.id), "controller.quorum.voters=" + strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"firn.http.listener=" + n.host() + ":9644", "firn.http.write=true", "firn.data.dir=" + machine.DataDir,
		"firn.object.store=" + bucketURL, "firn.log.dirs.reserve.bytes=65536",
	}
	if n.broker {
		roles, listeners = append(roles, "broker"), append(listeners, "PLAINTEXT://"+n.address())
		settings = append(settings, "advertised.listeners=PLAINTEXT://"+n.address())
	}
	if n.voter {
		roles, listeners = append(roles, "controller"), append(listeners, "CONTROLLER://"+n.host()+":9093")
	}
	settings = append(settings, "process.roles="+strings.Join(roles, ","), "listeners="+strings.Join(listeners, ","))
	return firn.LoadConfig(firn.Sources{Set: slices.Concat(settings, n.s.settings, n.settings)})
}

// start starts a node that is down, and does not wait for it.
func (n *node) start() {
	a := n.s.actor("node")
	config, err := n.config()
	a.must("load the configuration of "+n.host(), err)
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{owner: n, started: make(chan struct{}), cancel: cancel, bucket: objectstore.NewFaulty(n.s.bucket, nil)}
	n.mu.Lock()
	before, disks, boots := n.process, n.disks, n.boots
	n.process = p
	n.mu.Unlock()
	if before != nil {
		a.failf("%v is started twice", n)
	}
	a.tracef("%v starts", n)
	n.s.network.PowerOn(n.host())
	syncTime := func() time.Duration { return time.Duration(n.syncTime.Load()) }
	dependencies := firn.Dependencies{
		Logger: slog.New(nodeLog{process: p}), Network: n.s.network.Host(n.host()), Bucket: p.bucket,
		FS: vfs.NewSlowSync(vfs.NewGated(disks.Files, &disks.Gate), syncTime), PebbleFS: disks.Metadata(),
		Boot: [16]byte{byte(n.id), byte(boots), 1},
		Now:  func() time.Time { return time.Now().Add(time.Duration(n.ahead.Load())) },
	}
	for _, equip := range n.s.equip {
		equip(n, &dependencies)
	}
	dependencies.Bucket = machine.AsOpened(dependencies.Bucket)
	n.s.behind.Go(func() {
		defer close(p.started)
		p.node, p.err = firn.Start(ctx, config, dependencies)
	})
}

// awaitServing fails the run unless the nodes finish their start.
func (a *actor) awaitServing(nodes ...*node) {
	for _, n := range nodes {
		_, p := n.current()
		if p == nil {
			a.failf("%v is down", n)
			return
		}
		a.await(startTimeout, n.host()+" serves", func() { <-p.started })
		a.must("start "+n.host(), p.err)
	}
}

// stop shuts a node down cleanly, or cancels its start.
func (n *node) stop() error {
	n.mu.Lock()
	p := n.process
	n.process = nil
	n.mu.Unlock()
	if p == nil {
		return nil
	}
	n.s.actor("node").tracef("%v stops", n)
	return p.end()
}

func (p *process) end() error {
	select {
	case <-p.started:
	default:
		p.cancel()
		<-p.started
	}
	p.cancel()
	if p.err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return p.node.Stop(ctx)
}

// stopAll stops all nodes at once. The last ones have no quorum left, so their errors do not count.
func (s *simulation) stopAll(a *actor) {
	var stopping sync.WaitGroup
	for _, n := range s.nodes() {
		stopping.Go(func() { _ = n.stop() })
	}
	a.await(10*time.Minute, "all nodes stop", stopping.Wait)
}

// crash ends running nodes at one instant, and leaves their disks as a kill or a power loss does.
func (a *actor) crash(what machine.Loss, nodes ...*node) {
	for _, n := range nodes { // what was acknowledged until now must be on the disks
		_, p := n.current()
		a.tracef("%v crashes: %v", n, what)
		p.crashed.Store(true)
		p.bucket.SetRules(objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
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
		a.behind.Go(func() { _ = p.end() })
	}
}
