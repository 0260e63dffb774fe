package scan

import (
	"cmp"
	"container/heap"
	"context"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/table/source"
	"github.com/firnlog/firn/table/spill"
)

const (
	// blockMemory is shared by the lanes, each of which has one block of records in memory.
	blockMemory                  = 24 << 20
	minBlockBytes, maxBlockBytes = 2 << 10, 32 << 10
)

// merge interleaves the source partitions by the due times of their records. It only ever takes a partition's next
// record, so the order within a partition does not change, and offsets describe all progress.
type merge struct {
	*Scan
	out  chan<- *Chunk
	pool *spill.Pool

	lanes   []*lane
	ready   laneHeap // the lanes that have a head
	waiting int      // the number of other lanes that are not done; they may have the oldest record

	running  sync.WaitGroup
	refilled chan *refill
	active   int   // refills that are running
	promised int64 // their scratch space
	yield    yield // of all refills

	reader, headReader spill.Reader
	chunk              *Chunk
	current            kgo.Record
}

// merged sends the records of the spans to out, in the order of time.
func (s *Scan) merged(ctx context.Context, spans []Span, out chan<- *Chunk) error {
	m := &merge{Scan: s, out: out, refilled: make(chan *refill, readers)}
	var err error
	if m.pool, err = s.scratch.open(); err != nil {
		return err
	}
	defer m.pool.Close()
	for i, one := range spans {
		if one.Next < one.End {
			m.lanes = append(m.lanes, &lane{
				index: i, topic: one.Name, partition: one.Partition, unread: one,
				heads: m.pool.NewQueue(), bodies: m.pool.NewQueue(), lastDue: AtOnce, lookahead: lookahead{clock: AtOnce},
			})
		}
	}
	m.waiting, m.headReader.BlockBytes = len(m.lanes), headBlockBytes
	m.reader.BlockBytes = min(max(blockMemory/max(len(m.lanes), 1), minBlockBytes), maxBlockBytes)
	defer m.running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for m.waiting > 0 || len(m.ready) > 0 {
		if err := m.collect(ctx); err != nil {
			return err
		}
		if err := m.sendChunk(ctx); err != nil {
			return err
		}
	}
	return nil
}

// collect takes the results of refills and starts new ones, until every lane that is not done has a head.
func (m *merge) collect(ctx context.Context) error {
	for m.startRefills(ctx); m.waiting > 0 || len(m.refilled) > 0; m.startRefills(ctx) {
		r := <-m.refilled
		if r.err != nil {
			return r.err
		}
		l := r.lane
		m.active, m.promised = m.active-1, m.promised-r.bytes
		m.yield = yield{m.yield.offsets + l.yield.offsets, m.yield.bytes + l.yield.bytes}
		l.queued, l.lastQueued, l.lastDue, l.refilling = l.queued+r.queued, r.queued, max(l.lastDue, r.last.due), false
		l.exhausted = l.unread.Next >= l.unread.End
		if l.merging || l.queued == 0 {
			continue
		}
		if err := m.loadHead(l); err != nil {
			return err
		}
		l.merging, m.waiting = true, m.waiting-1
		heap.Push(&m.ready, l)
	}
	return nil
}

// startRefills refills the lanes that run out first, as far as readers and scratch space allow.
func (m *merge) startRefills(ctx context.Context) {
	for m.active < readers {
		position := m.neediest()
		if position < 0 {
			return
		}
		l := m.lanes[position]
		bytes, to := m.sizeRefill(position)
		// Unless space is plentiful, an early refill would make all refills smaller.
		if l.merging && l.queued > l.lastQueued/16 && bytes < maxLaneBytes {
			return
		}
		r := &refill{
			Scan: m.Scan, lane: l, bytes: bytes, to: to, oldest: math.MaxInt64,
			last:   head{kind: headSkipped, due: AtOnce},
			heads:  spill.Writer{Queue: l.heads, BlockBytes: headBlockBytes},
			bodies: spill.Writer{Queue: l.bodies, BlockBytes: m.reader.BlockBytes},
		}
		l.refilling, m.active, m.promised = true, m.active+1, m.promised+bytes
		m.running.Go(func() {
			r.err = r.run(ctx)
			m.refilled <- r
		})
	}
}

// neediest returns the position of the lane to refill next, or -1.
func (m *merge) neediest() int {
	best := -1
	for i, l := range m.lanes {
		switch {
		case l.refilling || l.exhausted:
		case !l.merging:
			return i
		case best < 0 || l.lastDue < m.lanes[best].lastDue:
			best = i
		}
	}
	return best
}

// sizeRefill returns the scratch space for the next refill of a lane, and the offset at which it should end.
func (m *merge) sizeRefill(position int) (bytes, to int64) {
	l, lanes := m.lanes[position], int64(len(m.lanes))
	expected, rest := cmp.Or(l.yield, m.yield), l.unread.End-l.unread.Next
	bytes = m.scratch.refillBytes(m.scratch.bytes-m.pool.Used()-m.promised, lanes)
	if l.yield == (yield{}) {
		first := m.scratch.firstRefillBytes(int64(position), lanes)
		if whole := m.scratch.bytes / lanes * 3 / 4; expected.offsetsFor(whole) >= rest {
			first = max(first, whole) // a small partition is downloaded once
		}
		bytes = min(bytes, first)
	}
	return bytes, l.unread.Next + min(expected.offsetsFor(bytes), rest)
}

func (m *merge) loadHead(l *lane) error {
	entry, err := m.headReader.Next(l.heads)
	if err == nil {
		l.head, l.queued = parseHead(entry), l.queued-1
	}
	return err
}

// sendChunk takes the oldest heads until a chunk is full or a lane is empty. A head without a record and the end of a
// span also end the chunk, because the caller handles those only for a chunk's last span.
func (m *merge) sendChunk(ctx context.Context) error {
	m.chunk = m.newChunk()
	for more := true; more; {
		l := m.ready[0]
		if err := m.take(l); err != nil {
			return err
		}
		more = l.head.kind == headRecord && !m.chunk.full()
		if l.queued == 0 {
			heap.Pop(&m.ready)
			l.merging = false
			if !l.exhausted {
				m.waiting++
			}
			break
		}
		if err := m.loadHead(l); err != nil {
			return err
		}
		heap.Fix(&m.ready, 0)
	}
	return m.chunk.sendTo(ctx, m.out)
}

// take adds a lane's head to the chunk.
func (m *merge) take(l *lane) error {
	h, c := l.head, m.chunk
	c.Span, c.Next = l.index, h.next
	switch h.kind {
	case headSkipped:
	case headDeleted:
		c.Deleted = &source.GapError{Range: source.Range{Partition: l.partition, From: h.from, To: h.next}}
	case headRecord:
		entry, err := m.reader.Next(l.bodies)
		if err != nil {
			return err
		}
		(*decoder)(&entry).record(&m.current)
		m.current.Topic, m.current.Partition, m.current.Offset = l.topic, l.partition, h.next-1
		c.add(&m.current, l.index, h.due)
	}
	return nil
}

// laneHeap has the lane with the oldest head first.
type laneHeap []*lane

func (h *laneHeap) Len() int { return len(*h) }
func (h *laneHeap) Less(i, j int) bool {
	one, other := (*h)[i], (*h)[j]
	return one.head.due < other.head.due || one.head.due == other.head.due && one.index < other.index
}
func (h *laneHeap) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *laneHeap) Push(l any)    { *h = append(*h, l.(*lane)) }
func (h *laneHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
