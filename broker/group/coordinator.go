package group

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/group/machine"
	"github.com/firnlog/firn/broker/group/streams"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/retry"
)

// Topic is the internal topic that stores groups and committed offsets. Each of its partitions is a journal.
const Topic = "__consumer_offsets"

// PendingResponse is a promise of the coordinator's response to a request.
type PendingResponse = coordinator.Promise[kmsg.Response]

// Options are the dependencies and settings of a Coordinator.
type Options struct {
	Store coordinator.Store
	// Memory limits the memory that groups use. Nil means no limit.
	Memory *memory.Ledger
	// MaxStagedBytes limits the memory for the offset keys of open transactions in one journal; 0 means no limit.
	MaxStagedBytes int64
	// StreamsSettings returns the current settings of a streams group.
	StreamsSettings func(group string) streams.Settings
	// Cluster provides the current topics and group settings. Its metadata must be at least as new as the metadata that
	// made this broker the leader of its journals.
	Cluster consumer.Cluster
	// ShareIntervals returns the session timeout and heartbeat interval of a share group.
	ShareIntervals func(group string) consumer.Intervals
	// AwaitTopics waits until Cluster has every topic whose creation any broker had acknowledged before the call.
	AwaitTopics func(context.Context) error
	// Recall returns the offsets and share group states, such as those in a checkpoint, with which to refill a journal
	// that may have lost its records. The result may be empty. If Recall is nil, journals are not refilled.
	Recall     func(ctx context.Context, journal int32) ([]Committed, error)
	Undo       Undo    // if nil, the offsets of deleted topics are not saved for an undo
	Sources    Sources // if nil, no topic is treated as a read replica's topic
	Links      Links   // if nil, no topic is treated as linked
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	Config     Config
	Now        func() time.Time // the wall clock, for the age of committed offsets; nil: time.Now
}

// Coordinator serves the groups whose journals this broker leads.
type Coordinator struct {
	options Options
	runtime *coordinator.Runtime
	sweep   chan struct{} // wakes the background sweep for offsets of deleted topics
	// sweeping is true while a journal may hold offsets of deleted topics that have not yet been saved for an undo. It is
	// changed with mu held.
	sweeping              atomic.Bool
	fullLog, oversizedLog limit.Log

	mu      sync.Mutex           // guards the field below; no other lock is taken under it
	unswept []*coordinator.Shard // shards to search for offsets of deleted topics
}

// New returns a Coordinator that does not lead any journal yet.
func New(options Options) *Coordinator {
	if options.Now == nil {
		options.Now = time.Now
	}
	c := &Coordinator{
		options: options, sweep: make(chan struct{}, 1),
		fullLog: limit.Log{Lines: 1, Interval: time.Minute}, oversizedLog: limit.Log{Lines: 1, Interval: time.Minute},
	}
	runtime := coordinator.Options{
		Topic: Topic, Store: options.Store, Logger: options.Logger, Registerer: options.Registerer,
		Loaded: c.loaded, Lost: c.lost, MaxStagedBytes: options.MaxStagedBytes,
	}
	if options.Recall != nil {
		runtime.Recall, runtime.Placeholder = c.recall, placeholder()
	}
	c.runtime = coordinator.New(runtime)
	return c
}

// Runtime returns the runtime, which the node notifies of leadership changes.
func (c *Coordinator) Runtime() *coordinator.Runtime { return c.runtime }

// Run runs the coordinator until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	var cleaning sync.WaitGroup
	defer cleaning.Wait()
	cleaning.Go(func() { c.clean(ctx) })
	return c.runtime.Run(ctx)
}

// clean removes expired offsets and groups, and the offsets of deleted topics.
func (c *Coordinator) clean(ctx context.Context) {
	due := time.NewTicker(c.options.Config.RetentionCheckInterval)
	defer due.Stop()
	var again <-chan time.Time
	backoff := retry.Backoff{Min: appendBackoff, Max: maxSweepBackoff}
	warnings := limit.Log{Lines: 1, Interval: time.Minute}
	for {
		select {
		case <-due.C:
			c.expire(c.options.Now()) // the sweep for deleted topics below also runs on each tick
		case <-c.sweep:
		case <-again:
		case <-ctx.Done():
			return
		}
		err := c.sweepTopics(ctx)
		again = nil
		if err == nil {
			backoff.Reset()
			continue
		}
		wait := backoff.Next()
		again = time.After(wait)
		if wait < backoff.Max || ctx.Err() != nil { // a few failures are normal in a failover
			continue
		}
		if allowed, _ := warnings.Allow(); allowed {
			c.options.Logger.Warn("failed to save or commit the offsets of deleted topics, retrying", "err", err)
		}
	}
}

// rejection builds an API's error response.
type rejection func(err error) kmsg.Response

// turn is the context of one request for a group, while the shard's lock is held.
type turn struct {
	*registry
	slot   *slot
	waiter machine.Waiter
	now    time.Time
}

// serve runs event for a group under the shard's lock, and returns the request's pending response. event returns either
// a state machine step to carry out, or an error, which reject turns into the response. Without an error, the turn's
// waiter must get its reply from this event or a subsequent one.
func (c *Coordinator) serve(groupID string, reject rejection, event func(turn) (machine.Step, error)) *PendingResponse {
	shard, err := c.runtime.Find(groupID)
	if err != nil {
		return coordinator.Resolved(reject(err))
	}
	shard.Lock()
	defer shard.Unlock()
	if err := shard.Serving(); err != nil {
		return coordinator.Resolved(reject(err))
	}
	r := shard.State.(*registry)
	s, err := r.find(groupID)
	if err != nil {
		return coordinator.Resolved(reject(err))
	}
	response := coordinator.NewPromise[kmsg.Response]()
	waiter := r.wait(response, reject)
	step, err := event(turn{registry: r, slot: s, waiter: waiter, now: time.Now()})
	if err != nil {
		r.take(waiter).reject(err)
		step = machine.Step{}
	}
	r.carryOut(s, step)
	return response
}

// reply returns a step that only sends a response.
func (t turn) reply(response kmsg.Response) machine.Step {
	return machine.Step{Replies: []machine.Reply{{Waiter: t.waiter, Response: response}}}
}
