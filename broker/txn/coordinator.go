package txn

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/memory"
)

// Config holds the broker's transaction settings.
type Config struct {
	MaxTimeout     time.Duration // transaction.max.timeout.ms
	AbortInterval  time.Duration // transaction.abort.timed.out.transaction.cleanup.interval.ms
	Expiration     time.Duration // transactional.id.expiration.ms
	RemoveInterval time.Duration // transaction.remove.expired.transaction.cleanup.interval.ms
}

// Options are the dependencies and settings of a Coordinator.
type Options struct {
	Store       coordinator.Store
	Logger      *slog.Logger
	Registerer  prometheus.Registerer // nil registers nothing
	ProducerIDs *ProducerIDs
	Markers     Markers
	Memory      *memory.Ledger // limits the memory of transactional ids; may be nil
	Config      Config
	Now         func() time.Time // the wall clock, for stored timestamps; nil: time.Now
}

// Marker ends a transaction in one partition.
type Marker struct {
	Partition        kafka.TopicPartition
	Producer         Producer
	Type             record.ControlType
	CoordinatorEpoch kafka.LeaderEpoch
	// Version is the transaction protocol version. From version 2 on, a marker has a higher producer epoch than the
	// transaction's records.
	Version int16
	// Imported is set if the transactional id belongs to `firn import` or `firn replay`.
	Imported bool
}

// BumpsEpoch reports whether the marker's producer epoch is one above that of the transaction's records.
func (m *Marker) BumpsEpoch() bool { return m.Version >= versionEpochBump }

// Markers writes the markers of a transaction to their partitions.
type Markers interface {
	// Write returns when each marker is committed or has failed, with an error or nil for each. UNKNOWN_TOPIC_OR_PARTITION
	// means that the partition was deleted. Writing a marker twice is harmless.
	Write(ctx context.Context, markers []Marker) []error
}

// Coordinator serves the transactional ids in the partitions of __transaction_state that this broker leads.
type Coordinator struct {
	options Options
	runtime *coordinator.Runtime
	metrics *metrics
	jobs    jobs
	unused  unusedID
	alarm   alarm
	fullLog limit.Log
}

// New returns a coordinator that does not lead any partition yet.
func New(options Options) *Coordinator {
	if options.Now == nil {
		options.Now = time.Now
	}
	c := &Coordinator{options: options, metrics: newMetrics(options.Registerer)}
	c.fullLog = limit.Log{Lines: 1, Interval: time.Minute}
	c.jobs.ready = make(chan struct{}, 1)
	c.unused.wanted = make(chan struct{}, 1)
	c.unused.id = NoProducer.ID
	c.alarm.earlier = make(chan struct{}, 1)
	c.runtime = coordinator.New(coordinator.Options{
		Topic: kafka.TransactionStateTopic, Store: options.Store, Logger: options.Logger, Registerer: options.Registerer,
		Loaded: c.loaded, Lost: lost,
	})
	return c
}

func (c *Coordinator) nowMs() int64 { return c.options.Now().UnixMilli() }

// Runtime returns the runtime, which the node notifies of leadership changes.
func (c *Coordinator) Runtime() *coordinator.Runtime { return c.runtime }

// Run applies the records of __transaction_state, writes markers and enforces timeouts until ctx ends.
func (c *Coordinator) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { c.writeMarkers(ctx) })
	running.Go(func() { c.watchTime(ctx) })
	running.Go(func() { c.unused.fill(ctx, c.options.ProducerIDs, c.options.Logger) })
	return c.runtime.Run(ctx)
}

// Outcome is the result of a request.
type Outcome struct {
	Producer Producer // the id and epoch that the client uses next, or NoProducer
	Err      error
}

// Promise is an outcome that a request waits for.
type Promise = coordinator.Promise[Outcome]

// parkTime is how long a request waits for the markers of the previous transaction before it is rejected. Waiting is
// faster: the markers take about one flush, whereas a rejected client backs off for 20 ms or more. The value matches
// Kafka's add.partitions.to.txn.retry.backoff.max.ms.
const parkTime = 100 * time.Millisecond

// call is a request in progress for one transactional id.
type call struct {
	user    string // the user to whom the id's memory is charged; empty if unknown
	id      string
	event   func(Transaction) Decision
	promise *Promise
	parked  *time.Timer // limits the wait for the previous transaction's markers to parkTime; nil until the call waits
}

// serve applies an event to a transactional id. The event may run again after pending markers are written.
func (c *Coordinator) serve(transactionalID string, event func(Transaction) Decision) *Promise {
	return c.serveFor("", transactionalID, event)
}

// serveFor is like serve, but also takes the user to whom the transactional id's memory is charged.
func (c *Coordinator) serveFor(user, transactionalID string, event func(Transaction) Decision) *Promise {
	cl := &call{id: transactionalID, user: user, event: event, promise: coordinator.NewPromise[Outcome]()}
	if transactionalID == "" {
		cl.fail(kafka.InvalidRequest)
		return cl.promise
	}
	if err := c.locked(transactionalID, func(r *registry) { r.judge(cl) }); err != nil {
		cl.fail(err)
	}
	return cl.promise
}

// locked locks the registry of the __transaction_state partition that owns transactionalID, and passes it to do. It
// fails if this broker does not serve that partition.
func (c *Coordinator) locked(transactionalID string, do func(*registry)) error {
	shard, err := c.runtime.Find(transactionalID)
	if err != nil {
		return err
	}
	return whileServing(shard, do)
}

func whileServing(shard *coordinator.Shard, do func(*registry)) error {
	shard.Lock()
	defer shard.Unlock()
	if err := shard.Serving(); err != nil {
		return err
	}
	do(shard.State.(*registry))
	return nil
}

func (cl *call) fail(err error) { cl.promise.Resolve(Outcome{Producer: NoProducer, Err: err}) }

// respond resolves the call with the decision's response, or with err if the decision could not be committed.
func (cl *call) respond(d Decision, err error) {
	if err != nil {
		cl.fail(err)
		return
	}
	cl.promise.Resolve(Outcome{Producer: d.ResponseProducer, Err: d.Err})
}

// await waits for a promise. If ctx ends first, it returns the retriable COORDINATOR_NOT_AVAILABLE.
func await(ctx context.Context, promise *Promise) Outcome {
	select {
	case <-promise.Done():
		return promise.Value()
	case <-ctx.Done():
		return Outcome{Producer: NoProducer, Err: kafka.CoordinatorNotAvailable}
	}
}
