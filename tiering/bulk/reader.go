package bulk

import (
	"cmp"
	"context"
	"fmt"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// Options configure a Reader.
type Options struct {
	Bucket   segment.Getter
	Snapshot *Snapshot
	// Concurrency limits a Reader's concurrent requests. The default is objectstore.MaxRequests.
	Concurrency int
	// SplitBytes is the target size of a split, 2 MiB by default. A split is larger if a batch is, or if the object's
	// index has no entry to cut at.
	SplitBytes int64
	// MemoryBytes roughly limits the memory that one read uses for splits and for decoded values that await delivery.
	// Unless splits are small, it also determines how many are read concurrently. The default is 128 MiB.
	MemoryBytes int64
	// ReadCommitted omits the records of aborted transactions.
	ReadCommitted bool
	// ControlBatches includes transaction markers.
	ControlBatches bool
}

const (
	// defaultSplitBytes is the size at which a request's transfer time roughly equals its latency. Larger splits use
	// memory less efficiently, and smaller ones need more concurrent requests than the scheduler allows.
	defaultSplitBytes  = 2 << 20
	defaultMemoryBytes = objectstore.MaxRequests * defaultSplitBytes
	// manifestBytes is the cache size for the parts of manifests that are stored in the bucket. A part is needed only
	// until all the remote segments in it have been listed.
	manifestBytes = 16 << 20
	// maxAttempts limits the attempts to read data that fails its checksum. One retry handles corruption in transit, and
	// more would not help if the stored object is corrupt.
	maxAttempts = 2
)

// Reader reads the objects of a snapshot. Its methods may be called concurrently.
type Reader struct {
	bucket         segment.Getter
	codec          *segment.Codec
	snapshot       *Snapshot
	manifests      *manifest.Manifests
	finder         *index.Finder
	concurrency    int
	splitBytes     int64
	memoryBytes    int64
	readCommitted  bool
	controlBatches bool
}

// NewReader returns a Reader for options.Snapshot.
func NewReader(options Options) *Reader {
	concurrency := max(cmp.Or(options.Concurrency, objectstore.MaxRequests), 1)
	bucket := limitedGetter{options.Bucket, objectstore.NewFixedLimiter(concurrency)}
	return &Reader{
		bucket: bucket, snapshot: options.Snapshot, codec: segment.NewCodec(nil), finder: index.NewFinder(bucket, nil),
		manifests: manifest.New(manifest.Options{
			Source: newSource(options.Snapshot), Bucket: bucket, ClusterID: options.Snapshot.ClusterID,
			CacheBytes: manifestBytes,
		}),
		concurrency:   concurrency,
		splitBytes:    max(cmp.Or(options.SplitBytes, defaultSplitBytes), 1),
		memoryBytes:   cmp.Or(options.MemoryBytes, defaultMemoryBytes),
		readCommitted: options.ReadCommitted, controlBatches: options.ControlBatches,
	}
}

// limitedGetter limits the requests in flight. The wait for a slot does not count as a stall of the store.
type limitedGetter struct {
	bucket   segment.Getter
	requests *objectstore.Limiter
}

// Get implements segment.Getter.
func (g limitedGetter) Get(ctx context.Context, key string, offset int64, dst []byte) (int, error) {
	slot, err := g.requests.Acquire(ctx)
	if err != nil {
		return 0, err
	}
	defer slot.Release()
	return g.bucket.Get(ctx, key, offset, dst)
}

// inFlow returns a context whose requests are scheduled as this reader's flow (see objectstore.WithFlow), unless ctx
// already has a flow.
func (r *Reader) inFlow(ctx context.Context) context.Context {
	if objectstore.FlowOf(ctx) != nil {
		return ctx
	}
	return objectstore.WithFlow(ctx, r)
}

// ReadSplit reads one split, which another Reader may have planned.
func (r *Reader) ReadSplit(ctx context.Context, split Split) (*Chunk, error) {
	split.chained = false
	chunk, err := r.readSplit(ctx, split, &buffer{})
	if err != nil {
		return nil, classifyError(place{split.Partition, split.From, split.Key}, err)
	}
	return chunk, nil
}

// buffer is memory that is reused across splits.
type buffer struct{ data []byte }

func (b *buffer) of(size int64) []byte {
	if int64(cap(b.data)) < size {
		b.data = make([]byte, size, size+size/32) // leave spare capacity, as the next split may be slightly larger
	}
	return b.data[:size]
}

// readSplit reads a split into a buffer, which the chunk aliases. Checksums cover whole object chunks, so the range
// is rounded outward to chunk boundaries. If the next split is read too, only that one downloads the chunk that the
// two share, and the result has no batches until Reader.join has completed it.
func (r *Reader) readSplit(ctx context.Context, split Split, into *buffer) (*Chunk, error) {
	if split.Size == 0 {
		return &Chunk{Split: split, Next: split.To}, nil
	}
	if split.whole() {
		return r.readWhole(ctx, split, into)
	}
	tail := split.tail
	if tail == nil {
		var err error
		if tail, err = r.readTail(ctx, split.Key, split.Entry); err != nil {
			return nil, err
		}
	}
	end := split.Position + split.Size
	if split.Position < 0 || split.Size < 0 || end > tail.DataBytes {
		return nil, fmt.Errorf("range [%d, %d) is outside the %d bytes of data", split.Position, end, tail.DataBytes)
	}
	begin, verified, readEnd := split.span(tail)
	data, edge := into.of(readEnd-begin), end/tail.ChunkBytes*tail.ChunkBytes
	for attempt := 1; ; attempt++ {
		var chunk *Chunk
		err := r.codec.Read(ctx, r.bucket, split.Key, tail, begin, data[:verified-begin])
		if own := data[split.Position-begin : end-begin]; err == nil && split.chained {
			chunk = &Chunk{data: own}
		} else if err == nil {
			chunk, err = r.parse(split, tail, own)
		}
		if err == nil {
			chunk.head, chunk.edge = data[:split.Position-begin], data[edge-begin:end-begin]
			return chunk, nil
		}
		if attempt == maxAttempts || !segment.IsCorrupt(err) {
			return nil, err
		}
	}
}

// readWhole reads and parses a split that covers an entire small object, fetching the data and the segment.Tail
// together.
func (r *Reader) readWhole(ctx context.Context, split Split, into *buffer) (*Chunk, error) {
	memory := into.of(split.Entry.UnpackedBytes())
	for attempt := 1; ; attempt++ {
		var chunk *Chunk
		data, tail, err := r.codec.ReadWhole(ctx, r.bucket, split.Key, split.Entry, memory)
		if err == nil {
			chunk, err = r.parse(split, tail, data)
		}
		if !segment.IsCorrupt(err) || attempt == maxAttempts {
			return chunk, err
		}
	}
}

// readTail reads the segment.Tail of a remote segment, retrying once if it is corrupt.
func (r *Reader) readTail(ctx context.Context, key string, entry command.SegmentEntry) (*segment.Tail, error) {
	for attempt := 1; ; attempt++ {
		tail, err := segment.ReadTail(ctx, r.bucket, key, entry.ObjectBytes, entry.TailBytes)
		if err == nil || !segment.IsCorrupt(err) || attempt == maxAttempts {
			return tail, err
		}
	}
}
