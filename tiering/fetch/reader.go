package fetch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/cache"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Metadata is the cluster metadata that remote reads need.
type Metadata interface {
	Image() *image.Image
}

// Options configure a Reader.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil registers nothing
	Bucket     segment.Getter
	Metadata   Metadata
	Manifests  *manifest.Manifests // list the remote segments
	// Local finds the local log of a partition, which continues after the remote segments.
	Local func(tp kafka.TopicIDPartition) (*storage.Log, error)
	// Cache is the disk cache. It may be nil.
	Cache *cache.Cache
	// Heavy paces checksums, copies and disk reads. It may be nil.
	Heavy *heavy.Budget
	// ReadFailed is called for an object whose download has failed. It may be nil.
	ReadFailed func(segment.Key, error)

	Concurrency int   // maximum concurrent requests to the bucket; 0 leaves the limit to the store's scheduler
	MemoryBytes int64 // memory limit for cached and downloading chunks; responses get a separate budget of the same size
	KeptBytes   int64 // memory use above which data that no stream needs is evicted; 0 means MemoryBytes
	// Read-ahead limit per consumer and partition; 0 disables read-ahead, and a negative value means maxWindow.
	ReadAheadBytes int64

	// LookupsCountMarkers makes lookups by timestamp find transaction markers too (firn.timestamp.lookup=kafka).
	LookupsCountMarkers bool
	// MaxTopicSeries is the topic count above which per-topic metrics are omitted.
	MaxTopicSeries int
}

// Reader reads the remote part of logs. Its methods may be called concurrently. Requests that come before Run wait
// for it, because a node's listeners may open first; those that come after Run has ended are rejected.
type Reader struct {
	options               Options
	metrics               metrics
	bucket                *limitedBucket
	codec                 *segment.Codec
	chunks                chunks
	buffers               buffers
	responseMemory        *semaphore.Weighted // bytes of responses that have not been released
	responseMemoryChanged atomic.Int64        // when response memory was last acquired or released, relative to created
	created               time.Time
	lookup                record.Lookup
	work                  sync.WaitGroup // requests, downloads and look-ups under way
	warnings              limit.Log
	begun                 chan struct{} // closed by Run

	mu    sync.Mutex      // guards the fields below
	base  context.Context // Run's context; nil before Run starts and once it begins to shut down
	ended bool            // true once Run has stopped accepting requests
}

// New returns a Reader.
func New(options Options) *Reader {
	r := &Reader{
		options: options, metrics: newMetrics(options.Registerer, options.MaxTopicSeries),
		bucket: newLimitedBucket(&archivedObjects{bucket: options.Bucket}, options.Concurrency),
		begun:  make(chan struct{}), warnings: limit.Log{Lines: 1, Interval: warnEvery},
		codec: segment.NewCodec(options.Heavy), created: time.Now(),
		responseMemory: semaphore.NewWeighted(options.MemoryBytes),
	}
	r.chunks.init(r, options.MemoryBytes)
	return r
}

// SetConcurrency changes Options.Concurrency. Requests in flight continue.
func (r *Reader) SetConcurrency(requests int) { r.bucket.setLimit(requests) }

// Run serves requests until ctx ends, and then waits for those in flight. Call it once.
func (r *Reader) Run(ctx context.Context) {
	r.mu.Lock()
	r.base = ctx
	r.mu.Unlock()
	close(r.begun)
	<-ctx.Done()
	r.mu.Lock()
	r.base, r.ended = nil, true
	r.mu.Unlock()
	r.chunks.stop()
	r.work.Wait()
}

var errStopped = fmt.Errorf("the broker is shutting down and no longer serves remote reads: %w",
	kafka.KafkaStorageError)

// enter registers a request, or fails if the reader has stopped. On success, the caller must call leave.
func (r *Reader) enter() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return errStopped
	}
	r.metrics.queued.Inc()
	r.work.Add(1)
	return nil
}

// awaitRun waits until Run has begun.
func (r *Reader) awaitRun(ctx context.Context) error {
	select {
	case <-r.begun:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (r *Reader) leave() {
	r.metrics.queued.Dec()
	r.work.Done()
}

// background returns the context for downloads. They outlive the request that started them, because the next request
// will need the same data.
func (r *Reader) background() context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.base == nil {
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		return ended
	}
	return r.base
}

// StartRead begins a read and returns immediately. done is called exactly once: from another goroutine, or
// synchronously if the reader has stopped. When ctx ends, the read and its queued downloads are canceled, but running
// downloads continue.
func (r *Reader) StartRead(ctx context.Context, tp kafka.TopicIDPartition, req storage.RemoteReadRequest,
	done func(storage.RemoteReadResult, error),
) {
	if err := r.enter(); err != nil {
		done(storage.RemoteReadResult{}, err)
		return
	}
	v := r.chunks.beginRead(tp, req)
	go func() { // Run waits for this goroutine through r.work
		defer r.leave()
		result, err := r.serve(ctx, v, tp, req)
		r.chunks.end(v)
		done(result, err)
	}()
}

// serve performs a read and updates the metrics.
func (r *Reader) serve(ctx context.Context, v *visit, tp kafka.TopicIDPartition, req storage.RemoteReadRequest) (
	storage.RemoteReadResult, error,
) {
	if err := r.awaitRun(ctx); err != nil {
		return storage.RemoteReadResult{}, err
	}
	r.options.Heavy.Yield()
	topic := r.topicName(tp)
	r.metrics.requests.WithLabelValues(topic).Inc()
	if req.Consumer != nil {
		ctx = objectstore.WithFlow(ctx, req.Consumer)
	}
	result, err := r.read(ctx, v, tp, req)
	if errors.Is(err, errAbandoned) {
		return nothing(req), nil
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, errTooMuchHeld) {
		r.chunks.dropReadAhead(v.stream)
	}
	if err != nil {
		err = r.classifyError(ctx, topic, fmt.Errorf("read %s from offset %d: %w", tp, req.Offset, err))
	}
	r.metrics.bytes.WithLabelValues(topic).Add(float64(result.Size()))
	return result, err
}

// classifyError maps a read error to the error for clients, and counts it. Only an offset known to be below the log
// start offset is out of range. Other failures are retriable, except for lost offsets. A canceled request is not
// counted.
func (r *Reader) classifyError(ctx context.Context, topic string, err error) error {
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, kafka.OffsetOutOfRange), errors.Is(err, kafka.NotLeaderOrFollower):
		return err
	}
	r.metrics.errors.WithLabelValues(topic).Inc()
	r.warn(err)
	if lost := new(*segment.LostError); errors.As(err, lost) { // a retry does not help
		return err
	}
	return &readError{err}
}

// warnEvery is the minimum interval between warnings about failed reads. Without it, an outage that fails every
// consumer's fetches would flood the log.
const warnEvery = 10 * time.Second

func (r *Reader) warn(err error) {
	if allowed, _ := r.warnings.Allow(); allowed {
		r.options.Logger.Warn("failed to read from the object store", "err", err)
	}
}

// readError wraps a failed read as kafka.KafkaStorageError, so that clients retry regardless of any error code in the
// cause.
type readError struct{ err error }

func (e *readError) Error() string   { return e.err.Error() }
func (e *readError) Unwrap() []error { return []error{kafka.KafkaStorageError, e.err} }

func (r *Reader) topicName(tp kafka.TopicIDPartition) string {
	if topic, found := r.options.Metadata.Image().TopicInfoByID(tp.ID); found {
		return topic.Name
	}
	return ""
}

// ForgetTopic removes the metric series of a deleted topic.
func (r *Reader) ForgetTopic(topic string) { r.metrics.forget(topic) }
