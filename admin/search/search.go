package search

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/skip"
	"github.com/firnlog/firn/internal/retry"
)

// Log reads a topic with one caller's permissions. It is safe for concurrent use, and returns one result per partition
// in request order.
type Log interface {
	// Offsets returns each partition's first offset at or after timestamp, which may also be Earliest or Latest.
	Offsets(ctx context.Context, partitions []int32, timestamp int64) []Listed
	// Fetch reads batches from the start of each span. maxBytes is the limit per partition, and wait is the maximum time
	// to wait for data.
	Fetch(ctx context.Context, spans []Span, maxBytes int, wait time.Duration) []Chunk
}

// The ListOffsets timestamps for the end and the start of a log.
const (
	Latest   = -1
	Earliest = -2
)

// Listed is one partition's result of an offset lookup or a Produce request. After a lookup, Offset is −1 if no record
// is at or after the timestamp.
type Listed struct {
	Offset int64
	Err    error
	skips  skip.List   // offset ranges outside the time window; set only if the lookup had a skip.Query
	answer skip.Answer // set only if the request had a skip.Lookup
}

// Chunk holds the fetched batches of one partition. The last batch may be truncated.
type Chunk struct {
	Batches []byte
	Aborted []Aborted // aborted transactions; set only with read_committed
	// Start is the log start offset. End is the high watermark or, with read_committed, the last stable offset.
	Start, End int64
	Held       bool // an open transaction holds back records from End on
	Err        error
}

func (c *Chunk) hasBatch() bool {
	_, _, err := record.Next(c.Batches)
	return c.Err == nil && !errors.Is(err, record.ErrShort)
}

// ErrNoLeader is wrapped by the transient errors of a Log.
var ErrNoLeader = errors.New("the partition's leader is not available")

// Aborted identifies an aborted transaction, whose records a read_committed search skips.
type Aborted = record.AbortedTransaction

// Search holds the filter and progress of one search. It is not safe for concurrent use.
type Search struct {
	Log Log
	// Written, if set, is Log with read_uncommitted. Resolve then notes the records that open transactions hold back.
	Written Log
	// Match reports whether a record is wanted; nil matches all records. The record is valid only during the call.
	Match func(*kgo.Record) bool
	// MatchErr can be set by Match if it fails to evaluate a record. The search then ends at that record.
	MatchErr error
	// Markers includes transaction markers as records.
	Markers bool
	// Whole makes Resolve fail if a partition is unavailable, instead of skipping that partition.
	Whole bool
	Heavy *heavy.Budget
	// Pause, if set, is called between reads with the number of bytes read since its previous call. It may block to
	// throttle the search. If it returns an error, the search ends.
	Pause func(ctx context.Context, bytes int) error

	// Lookup has the exact key and headers that Match requires, if any, for Narrow.
	Lookup skip.Lookup

	skips    map[int32]skip.List // offset ranges without a match, by partition; set by Narrow
	progress Progress
	unpaid   int
	notes    []string
	noted    map[string]int // number of notes for each format string
	walker   walker
	scratch  heavy.Scratch // reusable buffer for the chunk last returned by Search.read
}

// Progress counts the work that a search has done so far.
type Progress struct {
	Offsets, Bytes int64 // offsets scanned and bytes read
	Found          int64 // matches delivered so far, plus those that a Tail has dropped
	At             int64 // timestamp of the last scanned record; valid if Offsets > 0
	// sampleBytes and sampleOffsets total the scanned batches, to estimate the size per offset. Bytes and Offsets would
	// give a wrong ratio, because a page reads whole batches but uses few of their records.
	sampleBytes, sampleOffsets int64
}

// EstimateBytes extrapolates the size in bytes of the given number of offsets from the batches scanned so far. It
// returns −1 before the first batch.
func (p Progress) EstimateBytes(offsets int64) int64 {
	if p.sampleBytes == 0 || p.sampleOffsets <= 0 {
		return -1
	}
	return int64(min(float64(p.sampleBytes)/float64(p.sampleOffsets)*float64(offsets), 1<<62))
}

// Hit is a matching record. A Hit that is passed to a callback is valid only during that call. One that Pager.Next
// returns is a copy, which the caller owns.
type Hit struct {
	*kgo.Record
	// Gap is the number of offsets without a record, as left by compaction, between this record and the one scanned before
	// it. Only a Pager sets it.
	Gap int64
}

const (
	// maxNotes limits how many notes of each kind a search shows to the user, since thousands of partitions may have the
	// same problem.
	maxNotes = 8
	// firstBytes and mostBytes are the initial and maximum fetch sizes. Fetches start small, because a page usually needs
	// few records from each partition.
	firstBytes, mostBytes = 32 << 10, 1 << 20
	// fetchWait is the maximum wait of a fetch, and so bounds the delay of progress reports while the bucket is slow.
	fetchWait = 250 * time.Millisecond
	// stallTimeout is how long a read retries a partition that has records but whose fetches return none.
	stallTimeout = time.Minute
	// electionTime is how long a request is retried while a partition's leader is unavailable. It exceeds the time to
	// detect a failed broker and elect new leaders.
	electionTime = 15 * time.Second
)

// Progress returns the search's progress so far.
func (s *Search) Progress() Progress { return s.progress }

// TakeNotes returns and clears the pending notes for the user, such as which partitions were skipped.
func (s *Search) TakeNotes() []string {
	notes := s.notes
	s.notes = nil
	return notes
}

func (s *Search) note(format string, args ...any) {
	if s.noted == nil {
		s.noted = map[string]int{}
	}
	s.noted[format]++
	switch {
	case s.noted[format] < maxNotes:
		s.notes = append(s.notes, fmt.Sprintf(format, args...))
	case s.noted[format] == maxNotes:
		s.notes = append(s.notes, "Further notes are omitted.")
	}
}

func (s *Search) pause(ctx context.Context) error {
	bytes := s.unpaid
	s.unpaid = 0
	if err := ctx.Err(); err != nil || s.Pause == nil {
		return err
	}
	return s.Pause(ctx, bytes)
}

func (s *Search) count(chunk *Chunk) {
	s.progress.Bytes += int64(len(chunk.Batches))
	s.unpaid += len(chunk.Batches)
}

// read fetches batches from the start of a span. It shrinks the span if offsets have been deleted, and returns no
// batches if it is then empty. The batches are valid until the next read.
func (s *Search) read(ctx context.Context, span *Span, maxBytes int) (Chunk, error) {
	for began := (time.Time{}); span.Start < span.End; {
		if err := s.pause(ctx); err != nil {
			return Chunk{}, err
		}
		if began.IsZero() { // throttling does not count towards the timeout
			began = time.Now()
		}
		chunk := s.Log.Fetch(heavy.WithScratch(ctx, &s.scratch), []Span{*span}, s.Heavy.Step(maxBytes), fetchWait)[0]
		s.count(&chunk)
		switch {
		case errors.Is(chunk.Err, kafka.OffsetOutOfRange):
			chunk.Err = s.fit(ctx, span)
		case errors.Is(chunk.Err, ErrNoLeader) && time.Since(began) < electionTime:
			chunk.Err = retry.Sleep(ctx, fetchWait)
		case chunk.hasBatch():
			return chunk, nil
		case chunk.Err == nil && chunk.End <= span.Start:
			s.note("Partition %d ends at offset %d.", span.Partition, chunk.End)
			span.End = span.Start
		}
		if chunk.Err == nil && time.Since(began) > stallTimeout {
			chunk.Err = errors.New("timed out waiting for records: check that the object store is responding")
		}
		if chunk.Err != nil {
			return Chunk{}, fmt.Errorf("read partition %d at offset %d: %w", span.Partition, span.Start, chunk.Err)
		}
	}
	return Chunk{}, nil
}

// fit adjusts a span after an OFFSET_OUT_OF_RANGE error. If its first records were deleted, fit advances it to the log
// start offset. Otherwise the span is beyond the end of the log, and fit empties it.
func (s *Search) fit(ctx context.Context, span *Span) error {
	start := s.Log.Offsets(ctx, []int32{span.Partition}, Earliest)[0]
	switch {
	case start.Err != nil:
		return start.Err
	case start.Offset > span.Start:
		s.note("Partition %d: the records before offset %d have been deleted.", span.Partition, start.Offset)
		span.Start = min(start.Offset, span.End)
	default:
		s.note("Partition %d ends before offset %d.", span.Partition, span.Start)
		span.End = span.Start
	}
	return nil
}

// Each delivers all matches in spans, partition by partition. After an error, including one from deliver, it returns
// the remaining spans.
func (s *Search) Each(ctx context.Context, spans []Span, deliver func(Hit) error) (left []Span, err error) {
	for left = append(left, spans...); len(left) > 0; left = left[1:] {
		for span := &left[0]; span.Start < span.End; s.progress.Offsets += s.trim(span) {
			chunk, err := s.read(ctx, span, mostBytes)
			if err != nil {
				return left, err
			}
			var rejected error
			next, err := s.walk(&chunk, *span, func(record *kgo.Record, matches bool) bool {
				if !matches {
					return true
				}
				if rejected = deliver(Hit{Record: record}); rejected == nil {
					s.progress.Found++
				}
				return rejected == nil
			})
			s.progress.Offsets += next - span.Start
			span.Start = next
			if err = errors.Join(rejected, err); err != nil {
				return left, err
			}
		}
	}
	return nil, nil
}

// ErrNoRecord means that an offset has no record.
var ErrNoRecord = errors.New("record not found: it has not been written yet, or was deleted or removed by compaction")

// Record reads the record at an offset, ignoring the filter. The caller owns the result.
func (s *Search) Record(ctx context.Context, partition int32, offset int64) (*kgo.Record, error) {
	one := Search{Log: s.Log, Heavy: s.Heavy, Markers: true}
	defer func() { s.progress.Bytes += one.progress.Bytes; s.unpaid += int(one.progress.Bytes) }()
	span := Span{Partition: partition, Start: offset, End: offset + 1}
	chunk, err := one.read(ctx, &span, 1)
	if err != nil {
		return nil, err
	}
	var found *kgo.Record
	if _, err := one.walk(&chunk, span, func(record *kgo.Record, shown bool) bool {
		if shown { // not if its transaction was aborted
			found = clone(record)
		}
		return false
	}); err != nil {
		return nil, err
	}
	if found == nil {
		return nil, fmt.Errorf("partition %d at offset %d: %w", partition, offset, ErrNoRecord)
	}
	return found, nil
}
