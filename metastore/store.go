package metastore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/quorum"
	"github.com/firnlog/firn/metastore/raftlog"
	"github.com/firnlog/firn/metastore/state"
)

// Errors of Store methods such as Propose, Ask and WaitReady, in addition to those of the state machine.
var (
	// ErrUnknownOutcome: the command may have been applied, may be applied later, or never. Read the state to find out.
	ErrUnknownOutcome = fmt.Errorf("the outcome of the command is unknown: %w", kafka.RequestTimedOut)
	// ErrNotLeader means that a request did not reach a node that is ready to act as the leader of the metadata quorum, or
	// that the term to which it was bound has ended. A command that fails with it was not applied.
	ErrNotLeader = fmt.Errorf("this node is not the leader of the metadata quorum: %w", kafka.NotController)
	// ErrStopped: the command was not applied, because the store has stopped.
	ErrStopped = fmt.Errorf("the metadata store has stopped: %w", kafka.NotController)
)

// Options configure a Store.
type Options struct {
	FS         vfs.FS // the file system of the raft database
	Dir        string // the directory of the raft database; the state database is elsewhere
	NodeID     kafka.BrokerID
	State      *state.DB // stays open when the store is closed
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers no metrics
	Cluster    *Cluster              // nil if the store runs standalone, so that no other node can join
	// Misconfigured, if not nil, is the mistake in the settings that keeps this node from forming a cluster with other
	// nodes.
	Misconfigured error
	// Snapshots holds the thresholds for taking a snapshot and truncating the log. The zero value selects the defaults.
	Snapshots thresholds.Snapshots

	recovering bool   // the store is opened for a Recovery, and will not run
	tuning     tuning // set by tests; zero means no override
}

// Store is this node's copy of the cluster metadata. While Run is running, Propose changes it, Image reads it and Watch
// subscribes to its changes. It is safe for concurrent use.
type Store struct {
	options   Options
	db        *state.DB // the raft database
	log       *raftlog.Log
	stable    *raftlog.Stable
	snapshots *raftlog.Snapshots
	machine   *machine
	watchers  *watchers
	metrics   *metrics
	clock     elapsedClock
	tuning    tuning
	// restoreAtStart is set if the state database is behind the newest snapshot, so raft must restore it at startup.
	restoreAtStart bool

	identity atomic.Pointer[peer.Identity]
	peers    *peer.Node
	members  *members
	acks     *peer.Acks                // set before the raft field
	raft     atomic.Pointer[raft.Raft] // nil until the node belongs to a cluster
	leads    atomic.Bool               // this node leads and has applied all earlier entries
	reign    atomic.Uint64             // the term in which this node last became the leader
	// founding is true if this node created the cluster, and a majority of the desired voters cannot vote yet.
	founding atomic.Bool
	changed  signal // raised when leads or founding changes
	// leaderFound is the leader that the reporter last located. It is used while raft knows no leader, for example when a
	// clone of this node runs elsewhere and receives the leader's messages.
	leaderFound atomic.Pointer[quorum.Voter]
	locator     locator
	newest      newest
	succession  succession
	comparisons comparisons

	unhealthy  atomic.Bool   // see SetUnhealthy
	stalled    atomic.Bool   // a write to the metadata disk hangs
	suspended  atomic.Bool   // the metadata disk is stalled, and this node has left the quorum's work to the other voters
	suspension chan struct{} // capacity 1; signals a change of suspended

	ledUntil atomic.Pointer[time.Time] // when this node last stopped leading; nil if it never has
	givenUp  atomic.Pointer[time.Time] // the last contact with a leader that this node is trying to replace

	shown     atomic.Pointer[image.Image]
	proposals chan *proposal
	running   context.Context // ends when stopping is closed
	cancel    context.CancelFunc
	stopping  chan struct{} // closed when the store stops accepting proposals
	stopOnce  sync.Once
	failed    chan error // capacity 1; the first fatal error

	mu         sync.Mutex                // guards the fields below
	found      map[string]kafka.BrokerID // node ids found at addresses configured without an id
	reason     string                    // what this node waits for
	waitsAlso  string                    // see SetWaits
	waitsSince time.Time
	logged     string // the reason that was logged last
	loggedAt   time.Time
	duties     map[rpc.Kind]rpc.Handler
}

// Open opens the raft database, checks that it is consistent with the state database, and loads the image. If
// options.Cluster is nil, an empty database is bootstrapped with this node as the only voter. No command is applied
// until Run is called.
func Open(options Options) (*Store, error) {
	s := &Store{
		options:     options,
		metrics:     newMetrics(options.Registerer),
		found:       make(map[string]kafka.BrokerID),
		proposals:   make(chan *proposal),
		suspension:  make(chan struct{}, 1),
		stopping:    make(chan struct{}),
		failed:      make(chan error, 1),
		newest:      newest{asking: make(chan struct{}, 1)},
		tuning:      options.tuning,
		comparisons: comparisons{requests: make(chan frozenAt, maxComparisons)},
	}
	if s.tuning == (tuning{}) {
		s.tuning = tuningOf(options.Snapshots)
	}
	s.running, s.cancel = context.WithCancel(context.Background())
	s.members, s.locator.store = newMembers(s), s
	s.Serve(rpc.DescribeQuorum, s.handleQuorum)
	s.registerQuorum(options.Registerer)
	db, err := state.Open(state.Options{
		FS: options.FS, Dir: options.Dir, Logger: options.Logger, OnFatal: s.fail,
	})
	if err != nil {
		return nil, err
	}
	s.db = db
	if err := s.open(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

func (s *Store) open() error {
	var err error
	if s.log, err = raftlog.NewLog(s.db); err != nil {
		return err
	}
	s.stable = raftlog.NewStable(s.db)
	if s.snapshots, err = raftlog.NewSnapshots(s.db, s.options.Logger); err != nil {
		return err
	}
	if err := s.recover(); err != nil {
		return err
	}
	img, err := loadImage(s.options.State)
	if err != nil {
		return err
	}
	s.watchers = newWatchers(img, s.shown.Store)
	s.machine = &machine{
		db:      s.options.State,
		image:   img,
		metrics: s.metrics,
		logger:  s.options.Logger,
		emit:    s.watchers.publish,
		fail:    s.fail,
		behind:  s.restoreAtStart,
	}
	s.clock.base = img.ElapsedMs
	if err := s.loadIdentity(); err != nil {
		return err
	}
	connections := peer.Options{
		Self: s.self, Handle: s.handleCall, Ping: callGreet, Address: s.addressOfDirectory, Logger: s.options.Logger,
	}
	if s.options.Cluster != nil {
		connections.Network, connections.Listener = s.options.Cluster.Network, s.options.Cluster.Listener
		connections.Unreachable = s.locator.suspect
	}
	s.peers = peer.New(connections)
	return nil
}

// fail keeps the first failure for Run, which then stops and returns it.
func (s *Store) fail(err error) {
	select {
	case s.failed <- err:
	default: // an earlier failure is already stopping the node
	}
}

// Close releases the raft database. Run must have returned, or never have been called.
func (s *Store) Close() error {
	s.stop()
	s.peers.Close()
	s.log.Close()
	return s.db.Close()
}

// Trouble returns the error that has kept the raft database from writing for some time, or nil; see state.DB.
func (s *Store) Trouble() error { return s.db.Trouble() }

func (s *Store) stop() {
	s.stopOnce.Do(func() {
		close(s.stopping)
		s.cancel()
	})
}

// Image returns the metadata that was last delivered to the watchers. At startup, that is what the state database held
// when the node stopped. It is current once WaitReady has returned.
func (s *Store) Image() *image.Image { return s.shown.Load() }

// Told returns the index of the last command that every watcher has processed.
func (s *Store) Told() uint64 { return s.watchers.told.Load() }

// Watch registers tell, which is called with the current image (Delta.Reset) and then after each change with a
// non-empty delta, in order, on one goroutine of Run. If a snapshot is installed or the watchers fall far behind, one
// call with Delta.Reset replaces the missed changes. tell must return promptly. It must not wait for a proposal,
// because Propose waits for tell.
func (s *Store) Watch(tell func(*image.Image, image.Delta)) { s.watchers.add(tell) }

func serverID(node kafka.BrokerID) raft.ServerID {
	return raft.ServerID(strconv.Itoa(int(node)))
}

func parseServerID(id raft.ServerID) (kafka.BrokerID, error) {
	node, err := strconv.ParseInt(string(id), 10, 32)
	return kafka.BrokerID(node), err
}
