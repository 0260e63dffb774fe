package manifest

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Source provides manifests, from the metastore or a checkpoint.
type Source interface {
	Image() *image.Image
	// Items returns a consistent view of a partition's tier state and the top level of its manifest, at least as new
	// as Image. The state is nil if tiering has not begun.
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
}

// Options configure Manifests.
type Options struct {
	Source     Source
	Bucket     segment.Getter
	ClusterID  kafka.UUID // the cluster that owns the manifests
	CacheBytes int64      // memory for trees and sealed objects
	Registerer prometheus.Registerer
	// ReadFailed is called when a manifest object or a segment.Tail cannot be loaded. It may be nil.
	ReadFailed func(segment.Key, error)
	// ScanNewest finds the largest record timestamp of a segment without time bounds. It may be nil.
	ScanNewest func(context.Context, *Tree, command.SegmentEntry) (int64, error)
}

// Manifests builds and caches each partition's Tree. Its methods may be called concurrently.
type Manifests struct {
	options   Options
	metrics   metrics
	overviews overviews

	mu      sync.Mutex // guards the fields below
	known   map[any]*list.Element
	used    *list.List // LRU list of *kept, least recently used first
	bytes   int64
	loading map[kafka.UUID]*loading
	base    context.Context // the context for background loads; nil outside Run
	work    sync.WaitGroup  // background loads, which Run waits for
}

// kept is a cache entry, such as a tree (keyed by partition) or the items of a sealed object (keyed by upload id).
type kept struct {
	key   any
	bytes int64
	tree  *Tree
	items []command.Item
	lost  []segment.Lost
	// maxTimestamp is a segment's largest record timestamp (TimeBounds.Max in its tail).
	maxTimestamp int64
	scanned      *record.Scanned
}

// loading is an in-flight load of a sealed object.
type loading struct {
	asked time.Time
	// progress is the time of the request's last activity, in nanoseconds since asked. Both receiving data and waiting in
	// the store's queue count as activity.
	progress atomic.Int64
	done     chan struct{} // closed when items and err are set
	items    []command.Item
	err      error
}

func (l *loading) silentSince() time.Time { return l.asked.Add(time.Duration(l.progress.Load())) }

// await waits for the load. It fails if the store does not respond, but not because the request is queued.
func (l *loading) await(ctx context.Context) error {
	for {
		err := objectstore.Await(ctx, l.done, l.silentSince())
		if err == nil || ctx.Err() != nil || time.Since(l.silentSince()) >= objectstore.StalledAfter {
			return err
		}
		watchdog.Progress(ctx)
	}
}

// New returns a Manifests, which loads on demand.
func New(options Options) *Manifests {
	return &Manifests{
		options: options, metrics: newMetrics(options.Registerer),
		known: map[any]*list.Element{}, used: list.New(), loading: map[kafka.UUID]*loading{},
		overviews: overviews{
			wake: make(chan struct{}, 1), known: map[kafka.TopicIDPartition]Overview{},
			changed: map[kafka.TopicIDPartition]struct{}{},
		},
	}
}

// Get returns a partition's current manifest. An unknown partition yields the retriable NOT_LEADER_OR_FOLLOWER.
func (m *Manifests) Get(_ context.Context, tp kafka.TopicIDPartition) (*Tree, error) {
	img := m.options.Source.Image()
	topic, found := img.TopicInfoByID(tp.ID)
	if !found {
		return nil, fmt.Errorf("topic %s is not known on this broker: %w", tp.ID, kafka.NotLeaderOrFollower)
	}
	partition, found := img.PartitionByID(tp)
	if !found {
		return nil, fmt.Errorf("partition %s is not known on this broker: %w", tp, kafka.NotLeaderOrFollower)
	}
	if known := m.lookup(tp); known != nil && partition.Tier != nil && known.tree.Version >= partition.Tier.Version {
		return known.tree, nil
	}
	tree, err := m.Read(topic, tp)
	if err == nil {
		m.keep(&kept{key: tp, bytes: treeBytes + itemBytes*int64(len(tree.items)), tree: tree})
	}
	return tree, err
}

// GetEvenIfDeleted is like Get, but also finds a deleted topic that can still be undeleted.
func (m *Manifests) GetEvenIfDeleted(ctx context.Context, tp kafka.TopicIDPartition) (*Tree, error) {
	if deleted, found := m.options.Source.Image().Deleted(tp.ID); found {
		return m.Read(deleted.Topic.TopicInfo(), tp)
	}
	return m.Get(ctx, tp)
}

// Read is like Get, but bypasses the cache of trees. It also accepts a deleted topic.
func (m *Manifests) Read(topic image.TopicInfo, tp kafka.TopicIDPartition) (*Tree, error) {
	tier, items, err := m.readItems(tp)
	if err != nil {
		return nil, err
	}
	return &Tree{
		Start: tier.Start, End: tier.End, Version: tier.Version, Bytes: tier.Bytes, Count: tier.Segments,
		VisibleStart: tier.VisibleStart(), LeaderEpoch: tier.LeaderEpoch, manifests: m, tp: tp, topic: topic, items: items,
	}, nil
}

func (m *Manifests) readItems(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error) {
	tier, items, err := m.options.Source.Items(tp)
	switch {
	case err != nil:
		return nil, nil, err
	case tier == nil:
		return nil, nil, fmt.Errorf("the remote segments of %s are not known yet: %w", tp, kafka.KafkaStorageError)
	}
	if err := check(items); err != nil {
		return nil, nil, fmt.Errorf("the manifest of %s is inconsistent: %w", tp, errors.Join(err, kafka.KafkaStorageError))
	}
	return tier, items, nil
}

// check returns an error unless each item begins where the previous one ends. Then every offset belongs to exactly one
// item, even if compaction has removed its record.
func check(items []command.Item) error {
	for i := 1; i < len(items); i++ {
		if before, s := items[i-1].Summary(), items[i].Summary(); s.BaseOffset != before.EndOffset {
			return fmt.Errorf("item %d starts at offset %d, but the previous one ends at %d", i, s.BaseOffset, before.EndOffset)
		}
	}
	return nil
}

// Forget evicts a partition's cached tree, which may be stale, so that the next Get reads it again.
func (m *Manifests) Forget(tp kafka.TopicIDPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if element := m.known[tp]; element != nil {
		m.remove(element)
	}
}

// Has reports whether a partition's current manifest lists an object, keeps it for a placeholder, or may list it in an
// unreadable part. It returns false for a deleted topic.
func (m *Manifests) Has(ctx context.Context, key segment.Key) (bool, error) {
	m.Forget(key.Partition)
	tree, err := m.Get(ctx, key.Partition)
	if errors.Is(err, kafka.NotLeaderOrFollower) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	end := key.BaseOffset + 1
	if key.Kind == segment.KindSegment && key.EndOffset > tree.Start { // a placeholder may cover any of its offsets
		end = key.EndOffset
	}
	for item, err := range tree.Walk(ctx, key.BaseOffset, end) {
		if err != nil && !IsDamaged(err) {
			return false, err
		}
		if err != nil || tree.Key(item) == key || IsOriginal(key, tree.Key(item)) {
			return true, nil
		}
	}
	return false, nil
}

// IsDamaged reports whether err means that a sealed object is corrupt or missing, so that retrying does not help.
func IsDamaged(err error) bool {
	var corrupt *CorruptError
	return errors.As(err, &corrupt) || errors.Is(err, objectstore.ErrNotFound)
}

// Open returns the items of a sealed object, even if the manifest no longer references it.
func (m *Manifests) Open(ctx context.Context, tp kafka.TopicIDPartition, reference command.Reference) (
	[]command.Item, error,
) {
	topic, found := m.options.Source.Image().TopicInfoByID(tp.ID)
	if !found {
		return nil, fmt.Errorf("topic %s is not known on this broker: %w", tp.ID, kafka.NotLeaderOrFollower)
	}
	return m.load(ctx, m.keyOf(topic, tp, reference), reference)
}

func (m *Manifests) keyOf(topic image.TopicInfo, tp kafka.TopicIDPartition, item command.Item) segment.Key {
	return segment.KeyOfItem(topic.OriginID(m.options.ClusterID, item.Summary().Origin()), tp, item)
}

// load returns the items of a sealed object. On a cache miss, concurrent callers share one request.
func (m *Manifests) load(ctx context.Context, key segment.Key, reference command.Reference) ([]command.Item, error) {
	for {
		m.mu.Lock()
		if element := m.known[key.UploadID]; element != nil {
			m.used.MoveToBack(element)
			m.mu.Unlock()
			return element.Value.(*kept).items, nil
		}
		under := m.loading[key.UploadID]
		if under == nil {
			under = &loading{asked: time.Now(), done: make(chan struct{})}
			m.loading[key.UploadID] = under
			if m.base == nil {
				m.mu.Unlock()
				m.fetch(ctx, under, key, reference)
				return under.items, under.err
			}
			m.fetchInBackground(objectstore.FlowOf(ctx), under, key, reference)
		}
		m.mu.Unlock()
		if err := under.await(ctx); err != nil {
			return nil, err
		}
		if !errors.Is(under.err, context.Canceled) && !errors.Is(under.err, context.DeadlineExceeded) {
			watchdog.Progress(ctx)
			return under.items, under.err
		} // the shared load was canceled or timed out, so retry
	}
}

// fetchInBackground runs fetch in the background, so that it outlives the request. By default a consumer's fetch waits
// only half a second, and each retry would otherwise restart the load. The caller must hold mu.
func (m *Manifests) fetchInBackground(flow any, under *loading, key segment.Key, reference command.Reference) {
	base := objectstore.WithFlow(m.base, flow)
	m.work.Go(func() {
		ctx, cancel := watchdog.WithTimeout(base, loadDeadline)
		defer cancel()
		m.fetch(ctx, under, key, reference)
	})
}

// loadDeadline aborts a load, including its retries, that makes no progress. The next read starts a new one.
const loadDeadline = time.Minute

// Run keeps the overviews up to date until ctx ends. While it runs, loads outlive the requests that started them.
// Otherwise a load ends with its request.
func (m *Manifests) Run(ctx context.Context) {
	m.mu.Lock()
	m.base = ctx
	m.mu.Unlock()
	m.refresh(ctx)
	m.mu.Lock()
	m.base = nil
	m.mu.Unlock()
	m.work.Wait()
}

// fetch loads and caches a sealed object, and wakes all waiters.
func (m *Manifests) fetch(ctx context.Context, under *loading, key segment.Key, reference command.Reference) {
	ctx = watchdog.OnProgress(ctx, func() { under.progress.Store(int64(time.Since(under.asked))) })
	under.items, under.err = m.read(ctx, key, reference)
	if under.err == nil {
		m.keep(&kept{key: key.UploadID, bytes: treeBytes + itemBytes*int64(len(under.items)), items: under.items})
	} else if m.options.ReadFailed != nil {
		m.options.ReadFailed(key, under.err)
	}
	m.mu.Lock()
	delete(m.loading, key.UploadID)
	m.mu.Unlock()
	close(under.done)
}

func (m *Manifests) read(ctx context.Context, key segment.Key, reference command.Reference) ([]command.Item, error) {
	if reference.SealedBytes > maxSealedBytes {
		return nil, m.corrupt(key, fmt.Errorf("the object is too large: %d bytes", reference.SealedBytes))
	}
	m.metrics.loads.Inc()
	data := make([]byte, reference.SealedBytes)
	if n, err := m.options.Bucket.Get(ctx, key.String(), 0, data); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, m.corrupt(key, fmt.Errorf("the object has %d bytes, expected %d", n, len(data)))
		}
		return nil, fmt.Errorf("load a manifest object: %w", err)
	}
	items, err := open(data, key, reference)
	if err != nil {
		return nil, m.corrupt(key, err)
	}
	return items, nil
}

func (m *Manifests) corrupt(key segment.Key, err error) error {
	m.metrics.corrupt.Inc()
	return &CorruptError{Key: key.String(), Err: err}
}

// Estimated memory of cache entries. An item is an interface value plus the struct that it points to.
const (
	treeBytes = 256
	itemBytes = 144
)

func (m *Manifests) lookup(key any) *kept {
	m.mu.Lock()
	defer m.mu.Unlock()
	element := m.known[key]
	if element == nil {
		return nil
	}
	m.used.MoveToBack(element)
	return element.Value.(*kept)
}

// keep adds an entry to the cache, and evicts the least recently used entries beyond the limit.
func (m *Manifests) keep(k *kept) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.known[k.key]; old != nil {
		m.remove(old)
	}
	m.known[k.key] = m.used.PushBack(k)
	m.bytes += k.bytes
	for m.bytes > m.options.CacheBytes && m.used.Len() > 1 {
		m.remove(m.used.Front())
	}
	m.metrics.cached.Set(float64(m.bytes))
}

// remove evicts a cache entry. The caller must hold mu.
func (m *Manifests) remove(element *list.Element) {
	old := m.used.Remove(element).(*kept)
	delete(m.known, old.key)
	m.bytes -= old.bytes
}
