package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Writer writes a cluster's checkpoints. On the controller, it writes one per interval if anything has changed. It
// writes one immediately after an undo or an urgent change (see isUrgent), when an upload on any broker waits for one,
// or when a log is about to outgrow its Watermark.Margin.
//
// On other brokers, it writes shards with the committed offsets of the groups that the broker coordinates, and reports
// them to the controller. On every broker, it reports high watermarks.
type Writer struct {
	options Options
	metrics metrics
	tracker *tracker
	// succeeded is when Writer.round last returned without an error, or else when the writer was created.
	succeeded atomic.Pointer[time.Time]
	hurried   atomic.Bool   // HurryOffsets was called since the last round
	suspected atomic.Bool   // a verification has found damage since the last round
	urgent    chan struct{} // signals an urgent change
	progress  progress
	ledger    ledger

	// Only Run's goroutine uses the fields below.

	journals Journals
	loaded   bool    // true if the field roots has been loaded from the bucket
	roots    []*Root // the checkpoint roots in the bucket, oldest first
	orphans  []string
	lost     bool // the bucket lacks the last recorded checkpoint, or an operator has adopted the bucket
	// Write a checkpoint even without changes: the newest one may be damaged or not recorded in the metadata.
	force bool
	term  uint64 // the term in which this node is the controller
	// followed is the newest checkpoint of another controller that was found in the bucket.
	followed       command.CheckpointID
	followedObject objectstore.ObjectInfo
	followedRoot   *Root               // the last root read from another controller's checkpoints
	offsetsAt      time.Time           // when this broker's committed offsets were last checked for changes
	reported       map[shardID]report  // offset shards written here that no checkpoint references yet
	undelivered    []report            // reports not yet delivered to the controller
	strays         map[kafka.UUID]bool // ids of the shards that were unreferenced at the last sweep
	sweptAt        time.Time           // when the bucket was last searched for unreferenced shards

	access     *image.AccessVersion // version of the ACLs, credentials and quotas in the newest checkpoint; nil if unknown
	shardCount uint32               // number of topic shards; a change marks everyShard as dirty

	checkAt     time.Time // when the newest checkpoint is read back next
	rootDamaged bool      // the newest checkpoint's root was unreadable
}

// NewWriter returns a Writer, which is idle until Run is called.
func NewWriter(options Options) *Writer {
	if options.Now == nil {
		options.Now = time.Now
	}
	w := &Writer{options: options, metrics: newMetrics(options.Registerer), tracker: newTracker(),
		reported: map[shardID]report{}, urgent: make(chan struct{}, 1),
		ledger: ledger{interval: options.Interval, marks: map[kafka.TopicIDPartition]mark{}}}
	w.succeeded.Store(new(time.Now()))
	return w
}

// SinceSuccess returns the time since this broker last completed its checkpoint work.
func (w *Writer) SinceSuccess() time.Duration { return time.Since(*w.succeeded.Load()) }

// Apply handles a metadata change without blocking. Store.Watch calls it.
func (w *Writer) Apply(img *image.Image, delta image.Delta) {
	if undone := w.tracker.apply(img, delta); undone && img.Controller == w.options.BrokerID {
		w.tracker.nudge()
	}
	if img.Controller == w.options.BrokerID && w.tracker.urges(delta) {
		retry.Wake(w.urgent)
	}
	news := delta.ControllerChanged // the new controller must be asked for the checkpoint
	if img.Controller != w.options.BrokerID {
		news = news || delta.CheckpointWritten || delta.Reset
	}
	if news && w.tracker.missing() > 0 {
		w.tracker.nudge()
	}
}

// Await blocks until a checkpoint includes the topic's latest definition: its creation, settings and partitions, and
// any undo. No segment of the topic may be committed before then, because a restore would not find it. Await returns
// ErrNotOwner if this cluster may not write checkpoints.
func (w *Writer) Await(ctx context.Context, topic kafka.TopicID) error {
	return w.tracker.await(ctx, topic)
}

// AwaitAll is like Await, but waits for all topics, including deletions, and for changes to settings and the feature
// level.
func (w *Writer) AwaitAll(ctx context.Context) error { return w.tracker.awaitAll(ctx) }

// Flush blocks until a checkpoint reflects the state at the time of the call, or a later state. It succeeds only on the
// controller.
func (w *Writer) Flush(ctx context.Context) error { return w.tracker.flush(ctx) }

// Request asks for a new checkpoint without waiting for the interval, on any broker. It returns at once. On the
// controller, a checkpoint is written only if something has changed or one is otherwise due.
func (w *Writer) Request() { w.tracker.request() }

// HurryOffsets makes this broker write its groups' committed offsets without waiting for the interval. It does not
// block.
func (w *Writer) HurryOffsets() {
	w.hurried.Store(true)
	w.tracker.nudge()
}

const (
	// retryMin is the first wait after a failure; it doubles up to the interval.
	retryMin = time.Second
	// stoppedPause is the maximum delay between ownership checks while the cluster does not own the bucket.
	stoppedPause = time.Minute
	// proposeTimeout limits a request to the metadata quorum. Retrying after a timeout is safe, because recording a
	// checkpoint twice is harmless.
	proposeTimeout = 30 * time.Second
)

// Run writes checkpoints until ctx ends. journals supplies the committed offsets; if it is nil, no groups are written.
func (w *Writer) Run(ctx context.Context, journals Journals) {
	w.journals = journals
	select {
	case <-w.tracker.started: // before the first Apply, a checkpoint would describe an empty cluster
	case <-ctx.Done():
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { w.paceUrgent(ctx) })
	running.Go(func() { w.reportWatermarks(ctx) })
	backoff := retry.Backoff{Min: retryMin, Max: w.options.Interval}
	for {
		err := w.round(ctx)
		wait, wake := w.pause(), w.tracker.wake
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, ErrNotOwner):
			w.stop(err)
			wait = min(wait, stoppedPause)
		case err != nil:
			w.metrics.errors.Inc()
			w.options.Logger.Log(ctx, kafka.RetryLevel(err), "failed to write checkpoint, retrying", "err", err)
			wait, wake = backoff.Next(), nil
		default:
			w.metrics.superseded.Set(0)
			w.metrics.notOwner.Set(0)
			w.succeeded.Store(new(time.Now()))
			backoff.Reset()
		}
		if retry.SleepUntil(ctx, wait, wake) != nil {
			return
		}
	}
}

// pause returns the time until the next scheduled round.
func (w *Writer) pause() time.Duration {
	wait := w.options.Interval
	if until := w.untilOffsets(); until > 0 {
		wait = until
	}
	if until := time.Until(w.checkAt); until > 0 && w.loaded {
		return min(wait, until)
	}
	return wait
}

// stop handles a failed ownership check: it logs err and fails all callers that wait for a checkpoint. The next round
// checks ownership again, since an operator may have fixed the cause.
func (w *Writer) stop(err error) {
	w.metrics.notOwner.Set(1)
	if errors.Is(err, ErrSuperseded) {
		w.metrics.superseded.Set(1)
	}
	w.options.Logger.Error("stopped uploading to tiered storage and deleting from it", "err", err)
	w.tracker.stop(err)
	w.loaded = false // another owner may change the checkpoints
}

// round checks ownership, and then writes a checkpoint (on the controller) or follows the controller's checkpoints.
func (w *Writer) round(ctx context.Context) (err error) {
	if w.hurried.Swap(false) {
		w.offsetsAt = time.Time{}
	}
	if !w.isShared(w.options.Metadata.Image()) {
		return nil
	}
	if w.options.Ownership != nil {
		if w.lost, err = w.options.Ownership.Inspect(ctx); err != nil {
			return err
		}
	}
	if w.lost {
		w.loaded, w.offsetsAt = false, time.Time{}
		clear(w.reported) // the reported shards may be lost too
	}
	if w.options.Metadata.Image().Controller != w.options.BrokerID {
		w.loaded = false // another node writes the checkpoints
		return w.follow(ctx)
	}
	term, err := w.options.Quorum.Reign()
	if err != nil {
		return err
	}
	w.loaded = w.loaded && term == w.term // another controller may have written in between
	w.term = term
	w.undelivered = nil // the controller checkpoints its own groups' offsets without reports
	clear(w.reported)
	return w.write(command.InTerm(ctx, term))
}

func (w *Writer) isShared(img *image.Image) bool {
	return w.options.Shared == nil || w.options.Shared(img)
}

// write writes a checkpoint if anything has changed, or one is due.
func (w *Writer) write(ctx context.Context) (err error) {
	if err := w.load(ctx); err != nil {
		return err
	}
	w.checkNewest(ctx)
	img, dirty, asked := w.tracker.take()
	defer func() {
		if err != nil {
			w.tracker.put(dirty)
		}
	}()
	w.resize(img, dirty)
	begun, offsets := time.Now(), w.offsetsDue()
	next, changed, err := w.writeShards(ctx, img, dirty, offsets)
	if err != nil {
		return err
	}
	marks, due, err := w.takeWatermarks(img, offsets)
	if due = due || changed; !due && err == nil {
		due, err = w.isDue(next)
	}
	if err != nil {
		return err
	}
	if due {
		if err := w.writeWatermarks(ctx, next, marks); err != nil {
			return err
		}
		if err := w.writeRoot(ctx, next); err != nil {
			return err
		}
		w.ledger.save(newSavedMarks(w.term, marks, img))
	}
	if offsets {
		w.offsetsAt = begun
	}
	version := img.AccessVersion()
	w.access = &version
	if w.needsUnguarded() {
		w.tracker.nudge()
	}
	w.tracker.cover(img.Index)
	w.tracker.completeFlushes(asked)
	if !slices.ContainsFunc(next.shards, isDamaged) {
		w.metrics.lastTime.SetToCurrentTime()
	}
	return w.clean(ctx)
}

func (w *Writer) newest() *Root {
	if len(w.roots) == 0 {
		return &Root{}
	}
	return w.roots[len(w.roots)-1]
}

// writeShards writes the changed shards, and returns the next root, which reuses the unchanged shards. If offsets is
// true, it also writes the committed offsets of the groups that this node coordinates.
func (w *Writer) writeShards(ctx context.Context, img *image.Image, dirty map[shardID]struct{}, offsets bool) (
	next *Root, changed bool, err error,
) {
	last := w.newest()
	d := newDraft(last)
	if w.lost {
		if err := w.dropMissing(ctx, d); err != nil {
			return nil, false, err
		}
	}
	err = w.withPuts(ctx, func(puts *shardPuts) error {
		d.puts = puts
		return w.fillDraft(ctx, d, img, dirty, offsets)
	})
	if err != nil {
		return nil, false, err
	}
	return &Root{
		ClusterID: w.options.ClusterID, Index: max(img.Index, last.Index), WrittenAt: w.options.Now().UnixMilli(),
		NextProducerID: w.options.Metadata.Image().NextProducerID, BrokerConfigs: img.BrokerConfig(""),
		ID: nextID(last.ID, w.term, w.options.NewID()), SingleBrokerConfigs: singleBrokers(img),
		FeatureLevel:  w.options.Metadata.Image().FeatureLevel(command.Feature),
		StaticConfigs: w.staticConfigs(img), Addresses: w.addresses(img), shards: d.list(),
	}, d.changed, nil
}

func (w *Writer) fillDraft(ctx context.Context, d *draft, img *image.Image, dirty map[shardID]struct{},
	offsets bool,
) error {
	if err := w.writeTopics(d, img, changedShards(dirty, d, w.shardCount)); err != nil {
		return err
	}
	if err := w.putShard(d, gatherAttachments(img)); err != nil {
		return err
	}
	if err := w.putShard(d, gatherLinks(img)); err != nil {
		return err
	}
	if err := w.writeInheritance(d); err != nil {
		return err
	}
	if err := w.writeAccess(d, img); err != nil || w.journals == nil {
		return err
	}
	return w.writeOffsets(ctx, d, offsets)
}

// writeTopics writes those shards of topics, deleted topics and erasures that are in dirty and have changed.
func (w *Writer) writeTopics(d *draft, img *image.Image, dirty map[shardID]struct{}) error {
	gathered := w.gatherTopics(img, dirty)
	for id := range dirty {
		s := gathered[id]
		if s == nil {
			s = &shard{shardID: id}
		}
		if err := w.fill(s); err != nil {
			return err
		}
		if err := w.putShard(d, s); err != nil {
			return err
		}
	}
	return nil
}

func putObject(ctx context.Context, bucket objectstore.Bucket, key string, object []byte) error {
	return bucket.Put(ctx, key, bytes.NewReader(object), int64(len(object)),
		objectstore.PutOptions{CRC32C: crc32.Checksum(object, castagnoli), HasCRC32C: true})
}

// isDue reports whether a checkpoint is to be written although no shard has changed.
func (w *Writer) isDue(next *Root) (bool, error) {
	last := w.newest()
	if len(w.roots) == 0 || w.force || w.tracker.isOrdered(last.Index) || last.FeatureLevel != next.FeatureLevel ||
		last.NextProducerID != next.NextProducerID || w.needsUnguarded() || !slices.Equal(last.Addresses, next.Addresses) ||
		!maps.Equal(last.BrokerConfigs, next.BrokerConfigs) || !maps.Equal(last.StaticConfigs, next.StaticConfigs) ||
		!maps.EqualFunc(last.SingleBrokerConfigs, next.SingleBrokerConfigs, maps.Equal[map[string]string]) {
		return true, nil
	}
	if w.options.Uncollected == nil {
		return false, nil
	}
	index, err := w.options.Uncollected()
	if err != nil || index == 0 || index > next.Index {
		return false, err
	}
	without := 0
	for _, root := range w.roots {
		if root.Index >= index {
			without++
		}
	}
	return without < needed, nil
}

// checkControllerTerm confirms with the quorum that this node is still the controller, in the same term. A deposed
// controller must neither write a checkpoint nor delete shards that its successor uses.
func (w *Writer) checkControllerTerm() error {
	term, err := w.options.Quorum.Reign()
	if err == nil && term != w.term {
		err = fmt.Errorf("another broker has written checkpoints in the meantime: %w", kafka.NotController)
	}
	return err
}

// writeRoot completes a checkpoint by writing its root. All its shards must already exist.
func (w *Writer) writeRoot(ctx context.Context, root *Root) error {
	err := w.checkControllerTerm()
	if err == nil && w.options.Ownership != nil {
		if err = w.options.Ownership.Advance(ctx); err == nil {
			err = w.checkControllerTerm() // check again, since Advance takes several requests
		}
	}
	if err != nil {
		return err
	}
	object := seal(segment.KindCheckpoint, versionOfLevel12, root.append(nil))
	if err := putObject(ctx, w.options.Bucket, root.Key(), object); err != nil {
		return fmt.Errorf("write a checkpoint: %w", err)
	}
	w.countRepairs(root)
	w.roots, w.force = append(w.roots, root), true
	w.metrics.written.Inc()
	w.metrics.bytes.Add(float64(len(object)))
	w.metrics.index.Set(float64(root.Index))
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	_, err = w.options.Metadata.Propose(ctx, command.CheckpointWritten{
		Checkpoint: root.id(), ElapsedMs: w.options.Metadata.ElapsedMs(),
	})
	if err != nil {
		return fmt.Errorf("record a checkpoint: %w", err)
	}
	w.force = false
	return nil
}
