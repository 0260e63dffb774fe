package rewrite

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/pack"
	"github.com/firnlog/firn/tiering/segment"
)

// Metadata is the cluster metadata that rewrites need.
type Metadata interface {
	Image() *image.Image
	Propose(ctx context.Context, cmd command.Command) (any, error)
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	ElapsedMs() int64
	// WaitReady blocks until Image reflects every command that the controller acknowledged before the call.
	WaitReady(ctx context.Context) error
}

// Options configure a Rewriter.
type Options struct {
	Logger    *slog.Logger
	BrokerID  kafka.BrokerID
	ClusterID kafka.UUID
	Bucket    objectstore.Bucket
	Metadata  Metadata
	Heavy     *heavy.Budget // paces checksums and decompression; it may be nil
	Packer    *pack.Packer  // if nil, objects are stored unpacked in the default storage class
	// Checkpoints lists the newest durable checkpoints. Uncollected returns the metadata log index of the newest command
	// whose garbage may still be in the bucket, or 0. Checkpoints from before that index may refer to that garbage.
	Checkpoints func() ([]command.CheckpointID, error)
	Uncollected func() (uint64, error)
	Manifests   *manifest.Manifests
	FS          vfs.FS
	Dir         string // for temporary segments; emptied by Prepare
	// LeaveBytes is the space that must stay free on the disk of Dir.
	LeaveBytes  int64
	Deadline    time.Duration // how long an upload may go without progress or renewal
	Reservation time.Duration // how long an upload id is reserved; exceeds Deadline
	// ReadFailed is called for an object whose download has failed. It may be nil.
	ReadFailed func(segment.Key, error)
	// Shared reports whether the other nodes see the same bucket. If it is nil, they do.
	Shared func() bool
	// Checkpointed blocks until a checkpoint includes the topic's latest definition, after which new objects may be added
	// to its logs. It may be nil.
	Checkpointed func(ctx context.Context, topic kafka.TopicID) error
	// DeleteLate is lease.Writer.DeleteLate. It may be nil.
	DeleteLate func(key string)
}

// Rewriter replaces the remote segments of the partitions that this broker leads; see Log. It is safe for concurrent
// use.
type Rewriter struct {
	options    Options
	codec      *segment.Codec
	restorable restorable
	buffers    sync.Pool // pool of *[]byte, each of length blockBytes
	// running is the context for transfers started by the log cleaner, which calls methods without a context parameter.
	// stop cancels it.
	running context.Context
	stop    context.CancelFunc
}

// compactionFlow is the key with which objectstore.WithFlow groups the log cleaner's requests.
type compactionFlow struct{}

// New returns a Rewriter.
func New(options Options) *Rewriter {
	running, stop := context.WithCancel(objectstore.WithFlow(context.Background(), compactionFlow{}))
	return &Rewriter{
		options: options, codec: segment.NewCodec(options.Heavy), running: running, stop: stop,
		restorable: restorable{logs: map[kafka.TopicIDPartition]*restorableLog{}},
	}
}

// Stop cancels the transfers started by methods that take no context. Without it, a slow transfer would continue for as
// long as it makes progress.
func (r *Rewriter) Stop() { r.stop() }

// Prepare creates the directory for temporary segments, and removes any files left in it from before a restart.
func (r *Rewriter) Prepare() error {
	if err := r.options.FS.RemoveAll(r.options.Dir); err != nil {
		return fmt.Errorf("remove unfinished segments: %w", err)
	}
	if err := r.options.FS.MkdirAll(r.options.Dir); err != nil {
		return fmt.Errorf("create a directory for temporary segments: %w", err)
	}
	return nil
}

// Log is a handle for rewriting a partition's remote segments in one leader epoch. It is used for one job, such as a
// pass of the log cleaner or a merge.
type Log struct {
	*Rewriter
	tp    kafka.TopicIDPartition
	topic image.TopicInfo
	epoch kafka.LeaderEpoch
	start int64 // the log start offset when the Log was created

	ahead    readAhead
	lastTail *segment.Tail // the tail of the last object read, cached for the sink
	// compactedEnd is the highest segment.Tail.CompactedEnd of the objects read. New objects inherit it.
	compactedEnd int64

	// InOrder sets the fields below.

	turn   <-chan struct{}               // closed when a sink may commit; if nil, it need not wait
	sealed map[kafka.UUID][]command.Item // items of the manifest objects that earlier commits wrote
}

// Log returns a handle for rewriting a partition's remote segments in the current leader epoch. It fails unless the
// partition is tiered and this broker leads it.
func (r *Rewriter) Log(tp kafka.TopicIDPartition) (*Log, error) {
	img := r.options.Metadata.Image()
	topic, found := img.TopicInfoByID(tp.ID)
	if !found {
		return nil, fmt.Errorf("compact %s: %w", tp, kafka.UnknownTopicID)
	}
	partition, found := img.PartitionByID(tp)
	if !found || partition.Tier == nil {
		return nil, fmt.Errorf("compact %s: %w", tp, command.ErrTierNotOpen)
	}
	if partition.Leader != r.options.BrokerID {
		return nil, fmt.Errorf("compact %s, whose leader is broker %d: %w", tp, partition.Leader, kafka.NotLeaderOrFollower)
	}
	return &Log{Rewriter: r, tp: tp, topic: topic, epoch: partition.Epoch, start: partition.Tier.Start}, nil
}

// lookTimeout is the timeout for quick lookups in the manifest or the metadata, so that choosing a log to compact does
// not hang on the object store.
const lookTimeout = 5 * time.Second

// requestTimeout is the time without progress after which a request is canceled, including all its retries.
const requestTimeout = time.Minute

// Segments lists the segments of the log, oldest first.
func (l *Log) Segments() ([]command.SegmentEntry, error) {
	all, err := l.segmentsIn(0, math.MaxInt64)
	return all, classifyError(l.confirmMissing(err))
}

// segmentsIn lists the segments of the log that overlap a range.
func (l *Log) segmentsIn(from, to int64) ([]command.SegmentEntry, error) {
	ctx, cancel := watchdog.WithTimeout(l.running, lookTimeout)
	defer cancel()
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return nil, err
	}
	var all []command.SegmentEntry
	for entry, err := range tree.ScanSegments(ctx, max(from, tree.Start), to) {
		if err != nil {
			return nil, fmt.Errorf("list the remote segments of %s-%d: %w", l.topic.Name, l.tp.Partition, err)
		}
		all = append(all, entry)
	}
	return all, nil
}

// AbortedTransactions returns the aborted transactions that overlap [start, end), sorted by first offset.
func (l *Log) AbortedTransactions(start, end int64) ([]storage.AbortedTransaction, error) {
	segments, err := l.Segments()
	if err != nil {
		return nil, err
	}
	segments = slices.DeleteFunc(segments, func(entry command.SegmentEntry) bool {
		return entry.EndOffset <= start || entry.BaseOffset >= end
	})
	var list abortedList
	for tail, err := range l.tails(l.running, segments, command.HasAbortedTransactions) {
		if err != nil {
			return nil, classifyError(l.confirmMissing(err))
		}
		list.add(segments[0].BaseOffset, segments[0].EndOffset, abortedIn(tail))
		segments = segments[1:]
	}
	var all []storage.AbortedTransaction
	for _, aborted := range list.all {
		if aborted.FirstOffset < end && aborted.LastOffset >= start {
			all = append(all, storage.AbortedTransaction(aborted))
		}
	}
	sortByFirst(all)
	return all, nil
}

// abortedIn returns the aborted transactions in a segment's tail, sorted by first offset. tail may be nil.
func abortedIn(tail *segment.Tail) []segment.AbortedTransaction {
	if tail == nil {
		return nil
	}
	return tail.Aborted(tail.BaseOffset, tail.EndOffset)
}

func (l *Log) stored(entry command.SegmentEntry) Stored {
	return Listed(l.keyOf(entry), entry)
}

func (l *Log) keyOf(item command.Item) segment.Key {
	return segment.KeyOfItem(l.topic.OriginID(l.options.ClusterID, item.Summary().Origin()), l.tp, item)
}

func (l *Log) key(item command.Item) string { return l.keyOf(item).String() }

func (l *Log) tail(ctx context.Context, entry command.SegmentEntry) (*segment.Tail, error) {
	return l.readTail(ctx, l.stored(entry))
}

// find returns the segment that begins at an offset.
func (l *Log) find(base int64) (command.SegmentEntry, error) {
	ctx, cancel := watchdog.WithTimeout(l.running, requestTimeout)
	defer cancel()
	tree, err := l.options.Manifests.Get(ctx, l.tp)
	if err != nil {
		return command.SegmentEntry{}, err
	}
	entry, found, err := tree.Find(ctx, base)
	if err == nil && (!found || entry.BaseOffset != base) {
		err = fmt.Errorf("segment %d: %w", base, storage.ErrSegmentsChanged)
	}
	return entry, err
}

// Replace returns a Sink for the compacted segment that will replace the segments in [firstBase, endBase).
func (l *Log) Replace(firstBase, endBase int64) (*Sink, error) {
	segments, err := l.Segments()
	if err != nil {
		return nil, err
	}
	s, err := l.replace(segments, firstBase, endBase)
	if err != nil {
		return nil, err
	}
	s.compacts = true
	// A copy of the bucket may get the new object before the segments whose records have replaced some of its own.
	s.compactedEnd = segments[len(segments)-1].EndOffset
	return s, nil
}

func (l *Log) replace(segments []command.SegmentEntry, firstBase, endBase int64) (s *Sink, err error) {
	s = &Sink{log: l, firstBase: firstBase, endBase: endBase, indexBase: firstBase, leaveBytes: l.options.LeaveBytes}
	at := firstBase
	for _, entry := range segments {
		if entry.BaseOffset == at && entry.EndOffset <= endBase {
			s.old, at = append(s.old, entry), entry.EndOffset
		}
	}
	if at != endBase {
		return nil, fmt.Errorf("replace [%d, %d): %w", firstBase, endBase, storage.ErrSegmentsChanged)
	}
	s.path = path.Join(l.options.Dir, kafka.NewUUID().Hex())
	if s.file, err = l.options.FS.Create(s.path); err != nil {
		return nil, classifyError(fmt.Errorf("create a segment: %w", err))
	}
	return s, nil
}
