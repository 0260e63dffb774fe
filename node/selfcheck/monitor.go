package selfcheck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/system/stall"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the subset of metastore.Store that the monitor uses.
type Metadata interface {
	Latest() *image.Image
	// LeaderHeard returns when this node last heard from the quorum's leader, as raft's LastContact reports it. It is
	// meaningful only while this node is not the leader.
	LeaderHeard() time.Time
	SetUnhealthy(sick bool)
}

// Disks checks the node's disks. See base.Disks.
type Disks interface {
	Stalled(timeout time.Duration) error
	Full() error
	Probe() error
}

// Replicas is the broker's replica manager. See replica.Manager.
type Replicas interface {
	FetchesBy(follower kafka.BrokerID) uint32
	Led() map[kafka.TopicIDPartition]kafka.LeaderEpoch
	Supersede(id kafka.TopicIDPartition, epoch kafka.LeaderEpoch) bool
	Isolate(silent func(kafka.BrokerID) bool, alone bool) map[kafka.TopicIDPartition]kafka.BrokerID
}

// Options configure a Monitor. All fields are required.
type Options struct {
	Logger   *slog.Logger
	NodeID   kafka.BrokerID
	IsBroker bool
	// BrokerEpoch returns the epoch of this broker's registration.
	BrokerEpoch func() int64
	Metadata    Metadata
	Disks       Disks
	Replicas    Replicas
	// DiskTimeout is firn.disk.timeout.ms, SessionTimeout broker.session.timeout.ms, and FetchWait
	// replica.fetch.wait.max.ms.
	DiskTimeout, SessionTimeout, FetchWait time.Duration
	// ReportSilence makes the broker tell the controller about peers whose fetches or fetch responses are overdue, for
	// early failover.
	ReportSilence bool
	// Overdue returns the leaders whose fetch response to this broker has been overdue for at least the given time.
	Overdue func(atLeast time.Duration) []kafka.BrokerID
	// Corrupt returns the partitions whose logs on this broker have a corrupt or missing segment. It must not block.
	Corrupt func() []kafka.TopicIDPartition
	// Ping sends a request to a broker over a new connection.
	Ping       func(ctx context.Context, broker kafka.BrokerID) error
	SendStatus func(ctx context.Context, status *controller.Status) (controller.Verdict, error)
	// Disconnect closes the connections of all clients.
	Disconnect func()
}

// Monitor checks the health of one node. Each check runs on its own goroutine, so that a blocked check does not delay
// the others.
type Monitor struct {
	options Options
	// Corrected partition leaders for clients; nil while the broker's own metadata can be used.
	routes atomic.Pointer[routes]

	mu    sync.Mutex // guards found; no other lock is taken while it is held
	found findings
}

// findings holds the latest results of the monitor's checks. Its slices are replaced, never modified in place.
type findings struct {
	slow, full error // non-nil while a disk is slow or full, respectively
	// unreachable are the peers whose last ping has failed, and reached is when any ping last succeeded.
	unreachable []controller.Peer
	reached     time.Time
	// stopped are the in-sync followers that have recently stopped fetching.
	stopped []kafka.BrokerID
	// verdict is the controller's last response to this broker's status. heard is the time of the last contact with a
	// controller, or the start of Run if there has been none.
	verdict controller.Verdict
	heard   time.Time
	// lonely is true if neither the controller nor a follower has been heard from for a while. isolated is true if, in
	// addition, no peer responds to a ping.
	lonely, isolated bool
}

// New returns a Monitor. It reports the node as healthy until Run or TimeDisks starts the checks.
func New(options Options) *Monitor { return &Monitor{options: options} }

func (m *Monitor) findings() findings {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.found
}

func (m *Monitor) note(change func(*findings)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.found)
}

// disk returns the health of the node's disks, and the cause if they are unhealthy. A full disk takes precedence over a
// slow one, because a write that waits for space also appears slow.
func (f *findings) disk() (image.Sickness, error) {
	switch {
	case f.full != nil:
		return image.FullDisk, f.full
	case f.slow != nil:
		return image.SlowDisk, f.slow
	}
	return image.Healthy, nil
}

// troubled reports whether a disk is slow or full, or the controller's last response declared this broker unhealthy,
// fenced or replaced as a leader.
func (f *findings) troubled() bool {
	return f.slow != nil || f.full != nil ||
		f.verdict.Sickness != image.Healthy || f.verdict.Fenced || len(f.verdict.Successors) > 0
}

// TimeDisks looks for disks that hang or are very slow, until ctx ends. It may run before the broker is registered.
func (m *Monitor) TimeDisks(ctx context.Context) error {
	return m.repeat(ctx, (&diskTimer{Monitor: m}).check)
}

// Run performs the node's health checks until ctx ends, except for the detection of slow disks, which TimeDisks
// performs.
func (m *Monitor) Run(ctx context.Context) error {
	m.note(func(f *findings) { f.heard = time.Now() })
	checks := []func(context.Context){m.checkSpace}
	if m.options.IsBroker {
		checks = append(checks, newContacts(m).check, m.pingPeers, (&reporter{Monitor: m}).report)
	}
	return m.repeat(ctx, checks...)
}

func (m *Monitor) repeat(ctx context.Context, checks ...func(context.Context)) error {
	var running sync.WaitGroup
	for _, check := range checks {
		running.Go(func() {
			for {
				if retry.Sleep(ctx, stall.Interval) != nil {
					return
				}
				if m.needsChecks() {
					check(ctx)
				}
			}
		})
	}
	running.Wait()
	return nil
}

// needsChecks reports whether the health checks must run. They run if the node has peers, or if a problem is still
// recorded from when it had peers, since only the checks can clear it.
func (m *Monitor) needsChecks() bool {
	img := m.options.Metadata.Latest()
	if len(img.Brokers) > 1 || len(img.Voters) > 1 {
		return true
	}
	found := m.findings()
	own, _ := img.Broker(m.options.NodeID)
	return own.Unhealthy() || found.troubled() || found.lonely || len(found.unreachable) > 0 || m.routes.Load() != nil
}

// Sickness returns the health of the node's disks and, if one is full or slow, an error that describes it.
func (m *Monitor) Sickness() (image.Sickness, error) {
	found := m.findings()
	return found.disk()
}

// Isolated reports whether the broker reaches neither the controller nor any other broker.
func (m *Monitor) Isolated() bool { return m.findings().isolated }

// Ready returns an error if the node should not receive traffic. A broker with an unhealthy disk stays ready until the
// controller reports that other brokers can replace it, so that a load balancer keeps at least one broker.
func (m *Monitor) Ready() error {
	found, img := m.findings(), m.options.Metadata.Latest()
	sickness, cause := found.disk()
	switch {
	case found.isolated:
		return errors.New("the broker is isolated: it can reach neither the controller nor any other broker")
	case found.verdict.Fenced:
		return errors.New("the controller has fenced this broker")
	case cause == nil:
		// The disks are healthy, so ignore the controller's verdict about them. It may be stale, and cannot be refreshed
		// while the controllers are down.
		if found.verdict.Sickness == image.Unreachable && !found.verdict.Needed {
			return fmt.Errorf("the broker is unhealthy: %s", found.verdict.Sickness)
		}
		return nil
	case found.verdict.Sickness != image.Healthy && !found.verdict.Needed:
	case !m.options.IsBroker && img.Controller != m.options.NodeID:
	default:
		return nil
	}
	return fmt.Errorf("the node is unhealthy: %s: %w", sickness, cause)
}
