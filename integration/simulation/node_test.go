//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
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
	// guest marks a node with the controller role that is not among the configured voters.
	guest      bool
	settings   []string     // override those of all nodes
	ahead      atomic.Int64 // how far its wall clock is ahead, in nanoseconds
	syncTime   atomic.Int64 // of its log disk, in nanoseconds
	impairment atomic.Pointer[impairment]
	oldRelease atomic.Bool // its next start is of a release that does not know the newest feature level
	// mostAhead and mostBehind are the largest errors of its wall clock so far, in nanoseconds.
	mostAhead, mostBehind atomic.Int64

	mu      sync.Mutex // guards the fields below
	disks   *machine.Disks
	boots   int
	process *process // nil while it is down
	changes int      // counts its starts and ends
	back    func()   // ends the condition nodeDown; nil while it serves
}

// addNode adds a node with empty disks, and does not start it.
func (s *simulation) addNode(broker, voter bool) *node {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := &node{s: s, id: len(s.members) + 1, broker: broker, voter: voter, disks: machine.NewDisks()}
	n.impairment.Store(&impairment{changed: make(chan struct{})})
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

// serving returns the node if it has started and is not stopping, and otherwise nil.
func (n *node) serving() *firn.Node {
	_, p := n.current()
	if p == nil || p.ending.Load() {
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
	var voters, addresses, roles, listeners []string
	for _, voter := range n.s.voters() {
		voters = append(voters, fmt.Sprintf("%d@%s:9093", voter.id, voter.host()))
		addresses = append(addresses, voter.host()+":9093")
	}
	quorum := "controller.quorum.voters=" + strings.Join(voters, ",")
	if n.guest {
		quorum = "controller.quorum.bootstrap.servers=" + strings.Join(addresses, ",")
	}
	settings := []string{
		fmt.Sprint("node.id=", n.id), quorum,
		"controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
		"firn.http.listener=" + n.host() + ":9644", "firn.http.write=true", "firn.data.dir=" + machine.DataDir,
		"firn.object.store=" + bucketURL, "firn.backup.interval.ms=0", "firn.log.dirs.reserve.bytes=65536",
	}
	if n.broker {
		roles, listeners = append(roles, "broker"), append(listeners, "PLAINTEXT://"+n.address())
		if n.s.has("access-rules") {
			listeners, settings = append(listeners, "USERS://"+n.host()+":9094"), append(settings, loginSettings()...)
		}
		settings = append(settings, "advertised.listeners="+strings.Join(listeners, ","))
	}
	if n.voter || n.guest {
		roles, listeners = append(roles, "controller"), append(listeners, "CONTROLLER://"+n.host()+":9093")
	}
	settings = append(settings, "process.roles="+strings.Join(roles, ","), "listeners="+strings.Join(listeners, ","))
	return firn.LoadConfig(firn.Sources{Set: slices.Concat(settings, n.s.settings, n.settings)})
}
