package scan

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/table/spill"
)

const (
	// refillReadBytes ends a refill in which the filters select little, so that the merge can go on.
	refillReadBytes = 32 << 20
	// headBlockBytes is the block size of a lane's heads, which take about six bytes each.
	headBlockBytes = 2 << 10
)

// errRefilled stops a read when a refill is complete.
var errRefilled = errors.New("the refill is complete")

// lane buffers the records of one source partition in scratch space. The merge orders the lanes by their heads, which
// are kept apart from the records, so that a large record is in memory only when its turn has come.
type lane struct {
	index         int // into the spans
	topic         string
	partition     int32
	heads, bodies *spill.Queue

	// These belong to the refill while one is running.
	unread    Span // Next is the first offset that no refill has read
	lookahead lookahead
	yield     yield // of the last refill

	// These belong to the merge.
	merging    bool  // the lane has a head, and is in the merge's heap
	head       head  // taken from the queue
	queued     int   // the number of heads in the queue
	lastQueued int   // by the last refill
	lastDue    int64 // of the last head in the queue
	refilling  bool
	exhausted  bool // all heads of the span have been queued
}

// head is one step of a lane. Once it is taken, the partition continues at next.
type head struct {
	kind      headKind
	due, next int64
	from      int64 // the first deleted offset, for headDeleted
}

type headKind byte

const (
	headRecord  headKind = iota // the selected record at next-1, which is the first of the lane's bodies
	headSkipped                 // offsets without selected records
	headDeleted                 // offsets that the source has deleted
)

func (h head) append(dst []byte) []byte {
	dst = append(dst, byte(h.kind))
	return binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(dst, h.from), h.due), h.next)
}

func parseHead(entry []byte) head {
	fields := decoder(entry[1:])
	return head{kind: headKind(entry[0]), from: fields.number(), due: fields.number(), next: fields.number()}
}

// yield is the scratch space that a number of source offsets took.
type yield struct{ offsets, bytes int64 }

// offsetsFor estimates how many offsets fill the given scratch space.
func (y yield) offsetsFor(bytes int64) int64 {
	const unlimited = math.MaxInt64 / 4
	if y.bytes == 0 {
		return unlimited
	}
	return int64(min(float64(bytes)*float64(y.offsets)/float64(y.bytes), unlimited)) + 1
}

// refill reads the next records of a lane into scratch space.
type refill struct {
	*Scan
	lane  *lane
	bytes int64 // the scratch space to fill
	// Where to stop reading. An estimated end wastes less than a stopped read, which has downloaded ahead.
	to            int64
	heads, bodies spill.Writer

	queued  int
	last    head  // the last one that was queued or skipped
	oldest  int64 // the lowest due time, other than AtOnce
	err     error
	records int // that were read
	reader  Reader
	entry   []byte
}

func (r *refill) run(ctx context.Context) error {
	l := r.lane
	from, reader := l.unread.Next, &r.reader
	reader.Span = l.unread
	gap, err := reader.Read(ctx, r.to, r.add)
	if err != nil && !errors.Is(err, errRefilled) {
		return err
	}
	l.unread.Next = reader.Next
	if err := r.finish(gap); err != nil {
		return err
	}
	l.yield = yield{l.unread.Next - from, r.stored()}
	return nil
}

func (r *refill) stored() int64 { return r.heads.Stored + r.bodies.Stored }

func (r *refill) add(current *kgo.Record, selected bool) error {
	if selected {
		r.entry = appendRecord(r.entry[:0], current)
		if err := r.bodies.Add(r.entry); err != nil {
			return err
		}
	}
	r.records++
	r.lane.lookahead.push(scanned{current.Offset, r.eventTime(current), selected})
	if err := r.release(lookaheadRecords); err != nil {
		return err
	}
	if r.stored() > r.bytes+r.bytes/8 || r.reader.bytes > refillReadBytes {
		return errRefilled
	}
	return nil
}

// eventTime returns a record's timestamp, or AtOnce if that cannot be its place in the merge.
func (r *refill) eventTime(current *kgo.Record) int64 {
	ms := current.Timestamp.UnixMilli()
	if ms == record.NoTimestamp || ms < -MaxTimestampMs || ms > r.latestTime || !r.lane.unread.Window.Contains(ms) {
		return AtOnce
	}
	return ms
}

// release decides the due times of all but the last keep records that were read, and queues the selected ones.
func (r *refill) release(keep int) error {
	for ahead := &r.lane.lookahead; ahead.size > keep; {
		record, due := ahead.pop(r.lead.Milliseconds())
		if due != AtOnce {
			r.oldest = min(r.oldest, due)
		}
		r.last = (head{kind: headSkipped, due: due, next: record.offset + 1})
		if record.selected {
			r.last.kind = headRecord
			if err := r.queue(r.last); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *refill) queue(h head) error {
	r.entry, r.queued = h.append(r.entry[:0]), r.queued+1
	return r.heads.Add(r.entry)
}

// finish queues how far the refill got, so that unselected records also advance the partition's time and position.
func (r *refill) finish(gap *source.GapError) error {
	unread := r.lane.unread
	// The last records wait for the next refill to show what follows them, unless they are most of this one.
	keep := min(lookaheadRecords, r.records/2)
	if gap != nil || unread.Next >= unread.End {
		keep = 0
	}
	err := r.release(keep)
	switch {
	case err != nil:
	case gap != nil:
		err = r.queue(head{kind: headDeleted, due: AtOnce, from: gap.From, next: gap.To})
	case keep == 0 && r.last.next < unread.Next:
		err = r.queue(head{kind: headSkipped, due: AtOnce, next: unread.Next})
	case r.last.kind == headSkipped && r.last.next > 0:
		// The last records could be from the future, and would then delay the partition although they are not sent.
		r.last.due = min(r.last.due, r.oldest)
		err = r.queue(r.last)
	}
	return errors.Join(err, r.heads.Flush(), r.bodies.Flush())
}
