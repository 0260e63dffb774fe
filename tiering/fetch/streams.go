package fetch

import (
	"sync"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

const (
	// maxStreams bounds the readers that are told apart in one partition. One that is forgotten begins anew.
	maxStreams = 32
	// maxStreamPartitions bounds the partitions with streams; beyond it any one goes.
	maxStreamPartitions = 16384
	// windowGrowth multiplies the window of a consumer that had to wait: three waits take it from one chunk to 256 MiB.
	windowGrowth = 4
	// congestedAfter is the duration of a download that shows a full link. More requests would only delay each other.
	congestedAfter = 1500 * time.Millisecond
	// congestedWindow is the window that still keeps such a link busy.
	congestedWindow = 4 * maxChunkBytes
	// A consumer that waits although its window has all the memory it can get, and at least halvesFromWindow, has its
	// next halvesFor chunks downloaded in halves, unless downloads take so long that the link must be the limit.
	halvesFromWindow = 16 * maxChunkBytes
	halvesFor        = 64
	halvesBelow      = 250 * time.Millisecond
)

// stream is a reader that goes through a partition in order. It is known by the offset at which it goes on, so it
// survives a new connection.
type stream struct {
	last   int64 // the offset it asked for last: it may ask again, if the answer came too late for it
	next   int64 // the offset it will ask for if it goes on
	at     chunkID
	begin  int64 // position of last in the data of that upload, or −1
	end    int64 // position of next, if it is still in there
	window int64 // bytes to be read ahead of it
	halves int   // chunks that are still to be downloaded in halves
	epoch  int64 // when it was seen last
}

// pace is how the chunk that a consumer has reached kept up with it.
type pace struct {
	missed bool          // the consumer waited for it
	took   time.Duration // by its download
	unused time.Duration // since it arrived
}

// adapt sets the window of a stream that has entered another chunk.
func (s *stream) adapt(p pace, most int64) {
	s.halves = max(s.halves-1, 0)
	switch {
	case p.missed && p.took > congestedAfter:
		s.window = max(s.window/2, min(2*s.window, congestedWindow))
	case p.missed:
		s.window *= windowGrowth
		if s.window >= most && most >= halvesFromWindow && p.took < halvesBelow {
			s.halves = halvesFor
		}
	case p.unused > liveFor:
		s.window = max(s.window-maxChunkBytes, maxChunkBytes)
	}
	s.window = min(s.window, most)
}

// plan is what to read ahead of a consumer.
type plan struct {
	bytes     int64 // in this partition
	flowBytes int64 // in all its partitions
	inHalves  bool
}

// streams keeps track of sequential readers.
type streams struct {
	limit int64 // bytes ahead of one stream
	share int64 // bytes ahead of all of them

	mu           sync.Mutex                          // guards the fields below
	known        map[kafka.TopicIDPartition][]stream // the least recently used first
	epoch        int64                               // the second in which one was seen last
	seen, before map[any]int64                       // streams of each flow in that second, and in the one before
}

func (a *streams) init(limit, share int64) {
	if limit < 0 {
		limit = share
	}
	a.limit, a.share, a.known = limit, share, map[kafka.TopicIDPartition][]stream{}
}

// answered is what a reader got: from the offset it asked for to the next one, and where that is in the data of the
// last segment. begin is −1 if the answer began in an earlier one.
type answered struct{ offset, next, begin, end int64 }

// find returns the stream that an offset belongs to.
func (a *streams) find(tp kafka.TopicIDPartition, offset int64) (stream, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range a.known[tp] {
		if s.next == offset || s.last == offset {
			return s, true
		}
	}
	return stream{}, false
}

// note records what a reader was answered, up to the chunk at, and returns what to read ahead from there. That is
// nothing on the first read, with which most reads of single records end, and nothing new within a chunk. Flows get
// equal shares of the memory, and so do the streams of a flow.
func (a *streams) note(tp kafka.TopicIDPartition, flow any, got answered, at chunkID, p pace) plan {
	a.mu.Lock()
	defer a.mu.Unlock()
	known, s := a.take(tp, got.offset)
	var next plan
	if s.next == got.offset || s.window > 0 {
		flows, streams := a.count(&s, flow)
		next.flowBytes = a.share / flows
		most := min(max(next.flowBytes/streams, maxChunkBytes), a.limit)
		if s.window == 0 {
			s.window = min(maxChunkBytes, most)
			next.bytes = s.window
		} else if s.at != at {
			s.adapt(p, most)
			next.bytes, next.inHalves = s.window, s.halves > 0
		}
	}
	s.last, s.next, s.at, s.begin, s.end = got.offset, got.next, at, got.begin, got.end
	if len(known) == 0 && len(a.known) >= maxStreamPartitions {
		for some := range a.known {
			delete(a.known, some)
			break
		}
	}
	a.known[tp] = append(known, s)
	return next
}

// count returns how many flows read sequentially at present, and how many streams this flow has. A stream counts once a
// second, because a reader without a connection has another flow for each fetch.
func (a *streams) count(s *stream, flow any) (flows, streams int64) {
	if now := time.Now().Unix(); now != a.epoch {
		a.before = nil
		if now == a.epoch+1 {
			a.before = a.seen
		}
		a.epoch, a.seen = now, map[any]int64{}
	}
	if s.epoch != a.epoch {
		s.epoch = a.epoch
		a.seen[flow]++
	}
	// Both maps may be empty after the clock was set back.
	return int64(max(len(a.seen), len(a.before), 1)), max(a.seen[flow], a.before[flow], 1)
}

// take removes the stream that an offset belongs to, or makes one, for whose sake the oldest may go.
func (a *streams) take(tp kafka.TopicIDPartition, offset int64) (others []stream, s stream) {
	known := a.known[tp]
	for i, s := range known {
		if s.next == offset || s.last == offset {
			return append(known[:i], known[i+1:]...), s
		}
	}
	if len(known) == maxStreams {
		known = append(known[:0], known[1:]...)
	}
	return known, stream{next: -1}
}
