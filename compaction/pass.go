package compaction

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/system/lowpriority"
)

// passOptions are the parameters of one pass.
type passOptions struct {
	Now int64 // Unix milliseconds
	// Throttle blocks until the given number of bytes may be read or written. An error ends the pass. It may be nil.
	Throttle func(ctx context.Context, bytes int) error
	// Heavy is the budget for background work. It may be nil.
	Heavy *heavy.Budget
	// Progress is called after each segment is added to the key map, and after each group of segments is rewritten. It may
	// be nil.
	Progress func(Stats)
}

// Stats describe the progress of a pass.
type Stats struct {
	StartOffset   int64   // the first dirty offset
	EndOffset     int64   // the log is now clean below this offset
	TargetOffset  int64   // the first offset that may not be cleaned; above EndOffset if the map could not hold all keys
	BytesToRead   int64   // estimated total for building the key map and for rewriting
	MapBytesRead  int64   // read to build the key map
	BytesRead     int64   // read in the rewrite phase
	BytesWritten  int64   // written in the rewrite phase
	RecordsRead   int64   // read in the rewrite phase
	RecordsKept   int64   // kept in the rewrite phase
	WithoutKey    int64   // records removed because they had no key
	GroupsWritten int64   // number of segment groups rewritten, each into one segment
	BufferUsed    float64 // the fraction of the key map's memory limit that its keys occupy, 0 to 1
}

// workspace is the memory that a worker reuses across passes.
type workspace struct {
	keys    *keyMap
	records record.Iterator
	filter  record.Filter
	out     []byte // batches buffered for the sink
	shown   [record.ChooserRecords]shownRecord
	hashes  [record.ChooserRecords]keyHash // key hashes of the records in shown
}

// shownRecord is a record queued for a batched lookup or insertion in the key map.
type shownRecord struct {
	offset    int64
	hasKey    bool
	tombstone bool
}

// newWorkspace returns a workspace whose key map uses up to bufferBytes (its share of log.cleaner.dedupe.buffer.size)
// and is filled up to loadFactor (log.cleaner.io.buffer.load.factor).
func newWorkspace(bufferBytes int64, loadFactor float64) *workspace {
	return &workspace{keys: newKeyMap(bufferBytes, loadFactor)}
}

const (
	// writeBytes is how much output is buffered before it is appended to the Sink.
	writeBytes = 256 << 10
	// throttleBytes is the number of bytes between calls to the throttle. It is small to avoid bursts at low rates.
	throttleBytes = 64 << 10
)

// pass is the state of one compaction pass over a log. It adds as many keys of the dirty part to the key map as fit,
// and then rewrites all segments up to the last mapped offset.
type pass struct {
	*workspace
	log         Log
	opts        passOptions
	state       LogState
	stats       Stats
	mapped      int64 // end offset of the mapped records; later records are all kept
	unthrottled int
	writing     writing
}

// clean makes one pass over a log, if there is anything to do. If the map cannot hold all keys, Stats.EndOffset shows
// where the next pass continues. After an error the log has either the old or the new segments, which are equivalent.
func clean(ctx context.Context, log Log, work *workspace, opts passOptions) (Stats, error) {
	p := &pass{workspace: work, log: log, opts: opts}
	err := p.run(ctx)
	return p.stats, err
}

func (p *pass) run(ctx context.Context) (err error) {
	if p.state, err = p.log.State(); err != nil {
		return err
	}
	dirty := assess(p.state, p.opts.Now)
	p.stats = Stats{
		StartOffset:  dirty.StartOffset,
		EndOffset:    dirty.StartOffset,
		TargetOffset: dirty.EndOffset,
		BytesToRead:  dirty.CleanBytes + 2*dirty.CleanableBytes,
	}
	if !dirty.HasWork() {
		return nil
	}
	if err := p.mapKeys(ctx, dirty.CleanableBytes); err != nil {
		return err
	}
	p.stats.BufferUsed = p.keys.load()
	if err := p.rewrite(ctx); err != nil {
		return err
	}
	cleaned := max(p.mapped, p.state.Cleaned.Offset)
	if err := p.log.SetCleaned(storage.Cleaned{Offset: cleaned, Left: p.writing.left}); err != nil {
		return err
	}
	p.stats.EndOffset = cleaned
	return nil
}

// mapKeys fills the map with the keys of the dirty part. It sizes the map from dirtyBytes, and retries with a larger
// one if compressed records made that estimate too low.
func (p *pass) mapKeys(ctx context.Context, dirtyBytes int64) error {
	// There are at most as many keys as offsets. Sizing for twice that number keeps the map half empty, which makes
	// lookups fast.
	ample := 2 * min(p.stats.TargetOffset-p.stats.StartOffset, maxKeys)
	p.keys.reset(min(dirtyBytes/minRecordBytes, ample))
	full, err := p.mapSegments(ctx)
	if full && err == nil && p.keys.hasMore() {
		p.stats.MapBytesRead = 0
		p.keys.reset(ample)
		_, err = p.mapSegments(ctx)
	}
	return err
}

// mapSegments adds keys until the map is full or the dirty part ends, and advances p.mapped.
func (p *pass) mapSegments(ctx context.Context) (full bool, err error) {
	p.mapped = p.stats.StartOffset
	aborted, err := p.log.AbortedTransactions(p.stats.StartOffset, p.stats.TargetOffset)
	if err != nil {
		return false, err
	}
	tracked := newTransactions(aborted, p.stats.StartOffset)
	defer p.readAhead(p.stats.TargetOffset)()
	for _, s := range p.state.Segments {
		if s.EndOffset <= p.stats.StartOffset || s.BaseOffset >= p.stats.TargetOffset {
			continue
		}
		full, err := p.mapSegment(ctx, s, tracked)
		if full || err != nil {
			return full, err
		}
		p.mapped = s.EndOffset
		p.progress()
	}
	return false, nil
}

func (p *pass) mapSegment(ctx context.Context, s Segment, tracked *transactions) (full bool, err error) {
	err = p.eachBatch(ctx, s, func(b record.Batch) error {
		p.stats.MapBytesRead += int64(len(b))
		if b.LastOffset() < p.stats.StartOffset {
			return nil
		}
		if full, err = p.mapBatch(b, tracked); full {
			return errStop
		}
		return err
	})
	return full, err
}

// errStop is returned by a visit function to make walk stop early and return nil.
var errStop = errors.New("the offset map is full")

// mapBatch puts the keys of a batch into the map, unless its transaction was aborted.
func (p *pass) mapBatch(b record.Batch, tracked *transactions) (full bool, err error) {
	if b.IsControl() {
		_, err := tracked.control(b)
		return false, err
	}
	if !tracked.data(b) {
		if err := p.records.Reset(b); err != nil {
			return false, err
		}
		for known := len(p.hashes); known == len(p.hashes); {
			p.opts.Heavy.Yield()
			known = p.hashKeys()
			p.keys.touch(p.hashes[:known])
			for i, hash := range p.hashes[:known] {
				if offset := p.shown[i].offset; !p.keys.put(hash, offset) {
					p.mapped = offset
					return true, nil
				}
			}
		}
		if err := p.records.Err(); err != nil {
			return false, err
		}
	}
	p.mapped = b.NextOffset()
	return false, nil
}

// hashKeys reads the next keyed records of the current batch that are in the dirty part, and stores their key hashes in
// p.hashes and their offsets in p.shown. It returns their number, which is less than len(p.hashes) at the end of the
// batch.
func (p *pass) hashKeys() (known int) {
	for known < len(p.hashes) && p.records.Next() {
		key, offset := p.records.Record().Key, p.records.Offset()
		if key == nil || offset < p.stats.StartOffset {
			continue
		}
		p.hashes[known], p.shown[known].offset = p.keys.hash(key), offset
		known++
	}
	return known
}

func (p *pass) readAhead(endOffset int64) (stop func()) {
	if log, prefetches := p.log.(Prefetcher); prefetches {
		return log.ReadAhead(endOffset)
	}
	return func() {}
}

// eachBatch visits the batches of a segment.
func (p *pass) eachBatch(ctx context.Context, s Segment, visit func(record.Batch) error) error {
	source, err := p.log.Open(s.BaseOffset)
	if err != nil {
		return err
	}
	defer source.Close()
	return p.walk(ctx, source, nil, func(b record.Batch) error {
		if b.BaseOffset() >= s.EndOffset { // the segment was merged with its neighbours during the pass
			return fmt.Errorf("segment %d: %w", s.BaseOffset, storage.ErrSegmentsChanged)
		}
		return visit(b)
	})
}

// largestStep is the size of the largest compressed batch that a worker processes itself under live traffic. A codec
// cannot yield, so larger batches are processed on a low-priority thread.
const largestStep = 32 << 10

// walk visits b, unless it is nil, and then the remaining batches of source.
func (p *pass) walk(ctx context.Context, source Source, b record.Batch, visit func(record.Batch) error) (err error) {
	for ; ; b = nil {
		if b == nil {
			if b, err = source.Next(); errors.Is(err, io.EOF) {
				return nil
			} else if err != nil {
				return err
			}
		}
		budget := p.opts.Heavy
		if b.Codec() != record.None && len(b) > largestStep && budget.Shared() {
			// A codec cannot yield, so process the rest of the segment on a low-priority thread that the OS preempts.
			p.opts.Heavy = nil
			lowpriority.Run(func() { err = p.walk(ctx, source, b, visit) })
			p.opts.Heavy = budget
			return err
		}
		budget.Yield()
		if err := p.throttle(ctx, len(b)); err != nil {
			return err
		}
		if err := visit(b); errors.Is(err, errStop) {
			return nil
		} else if err != nil {
			return fmt.Errorf("clean the batch at offset %d: %w", b.BaseOffset(), err)
		}
	}
}

// throttle counts bytes that were read or written. Each time throttleBytes have accumulated, it checks ctx and waits
// for the rate limit.
func (p *pass) throttle(ctx context.Context, bytes int) error {
	if p.unthrottled += bytes; p.unthrottled < throttleBytes {
		return nil
	}
	bytes, p.unthrottled = p.unthrottled, 0
	if err := ctx.Err(); err != nil || p.opts.Throttle == nil {
		return err
	}
	return p.opts.Throttle(ctx, bytes)
}

func (p *pass) progress() {
	if p.opts.Progress != nil {
		p.opts.Progress(p.stats)
	}
}
