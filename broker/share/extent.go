package share

import (
	"fmt"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// extent is the result of a read, with an index of its deliverable batches. It is immutable, and shared by the
// responses that send parts of it.
type extent struct {
	window.Read
	positions  []positions // positions[i] is the byte range of Batches[i] within records
	isolation  replica.Isolation
	records    replica.FetchResult
	references atomic.Int32
}

type positions struct{ start, end int64 }

// newExtent takes ownership of records, which were read from wanted.Start on. It indexes batches until they cover as
// many deliverable offsets as the wanted range has. Markers do not count, nor do aborted batches under read_committed.
func newExtent(records replica.FetchResult, wanted window.Wanted, isolation replica.Isolation, buffers *sync.Pool) (
	*extent, error,
) {
	if records.Err != nil {
		return nil, records.Err
	}
	e := &extent{Read: window.Read{Start: wanted.Start, End: wanted.Start}, isolation: isolation, records: records}
	e.references.Store(1)
	end, aborted := records.HighWatermark, abortedFilter{}
	if isolation == replica.ReadCommitted {
		end, aborted.ahead = records.LastStableOffset, records.Aborted
	}
	if records.Size() == 0 {
		e.End = max(e.End, end)
		return e, nil
	}
	buffer := buffers.Get().(*headerBuffer)
	defer buffers.Put(buffer)
	headers := headerScan{records: &e.records, buffer: buffer, ahead: records.Data}
	for missing := wanted.End - wanted.Start; missing > 0 && headers.position < int64(records.Size()); {
		position := headers.position
		header, err := headers.next()
		if err == nil && (header.NextOffset() <= e.End || header.NextOffset() > end) {
			err = fmt.Errorf("%s is out of order", header)
		}
		if err != nil {
			e.release()
			return nil, fmt.Errorf("read the batch at offset %d: %w: %w", e.End, kafka.KafkaStorageError, err)
		}
		e.End = header.NextOffset()
		if !header.IsControl() && header.Count() > 0 && !aborted.has(header) {
			e.Batches = append(e.Batches, window.Batch{Start: header.BaseOffset(), End: e.End})
			e.positions = append(e.positions, positions{position, headers.position})
			missing -= e.End - max(header.BaseOffset(), wanted.Start)
		}
	}
	return e, nil
}

func (e *extent) release() {
	if e != nil && e.references.Add(-1) == 0 {
		e.records.Release()
	}
}

// index returns the index in e.Batches of the first batch that ends above offset.
func (e *extent) index(offset int64) int {
	return sort.Search(len(e.Batches), func(i int) bool { return e.Batches[i].End > offset })
}

// within returns the batches, from offset on, that fit into maxBytes. If atLeastOne is set, it includes the first batch
// even if that is larger.
func (e *extent) within(offset int64, maxBytes int, atLeastOne bool) window.Read {
	first := e.index(offset)
	rest := e.positions[first:]
	n := sort.Search(len(rest), func(i int) bool {
		return rest[i].end-rest[0].start > int64(maxBytes) && (i > 0 || !atLeastOne)
	})
	read := window.Read{Start: offset, End: e.End, Batches: e.Batches[first : first+n]}
	if n < len(rest) {
		read.End = e.Batches[first+n].Start
	}
	return read
}

// slice returns the batches that span firstOffset through lastOffset, inclusive. The result keeps the extent alive
// until it is released.
func (e *extent) slice(firstOffset, lastOffset int64) replica.FetchResult {
	start, end := e.positions[e.index(firstOffset)].start, e.positions[e.index(lastOffset)].end
	e.references.Add(1)
	part := replica.FetchResult{Hold: e.release, Heavy: e.records.Heavy}
	if len(e.records.Data) > 0 {
		part.Data = e.records.Data[start:end]
	} else {
		part.Region = e.records.Region.Unheld().Slice(start, end-start)
	}
	return part
}

// headerBuffer lets one system call read the headers of many small batches. After a batch larger than smallBatch, only
// the next header is read.
type headerBuffer [32 << 10]byte

const smallBatch = 4 << 10

type headerScan struct {
	records  *replica.FetchResult
	buffer   *headerBuffer
	position int64
	ahead    []byte // the bytes already read, from position on
	small    bool
}

func (s *headerScan) next() (record.Batch, error) {
	if len(s.ahead) < record.HeaderSize {
		into := s.buffer[:record.HeaderSize]
		if s.small {
			into = s.buffer[:]
		}
		n, err := s.records.Region.ReadAt(into, s.position)
		if n < record.HeaderSize {
			return nil, err
		}
		s.ahead = into[:n]
	}
	header := record.Batch(s.ahead[:record.HeaderSize])
	size, err := record.SizeOf(header)
	s.position, s.ahead, s.small = s.position+int64(size), s.ahead[min(size, len(s.ahead)):], size <= smallBatch
	if s.position > int64(s.records.Size()) {
		return nil, record.ErrShort
	}
	return header, err
}

// abortedFilter recognizes aborted batches by their headers alone.
type abortedFilter struct {
	ahead []storage.AbortedTransaction // the aborted transactions not reached yet, by first offset
	until map[int64]int64              // by producer, the offset of its abort marker
}

// has reports whether a batch is aborted. It must be called in offset order.
func (f *abortedFilter) has(header record.Batch) bool {
	for ; len(f.ahead) > 0 && f.ahead[0].FirstOffset <= header.LastOffset(); f.ahead = f.ahead[1:] {
		if f.until == nil {
			f.until = map[int64]int64{}
		}
		f.until[f.ahead[0].ProducerID] = f.ahead[0].LastOffset
	}
	return header.IsTransactional() && header.BaseOffset() < f.until[header.ProducerID()]
}
