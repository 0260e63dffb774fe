package export

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/spill"
)

// day identifies the table partition of a file. For plain files it counts UTC days since the year 1. For an Iceberg
// table it counts days since 1970, or is noDay. If the table is partitioned by fields, it is an index into
// fieldPartitions.values.
type day int32

const (
	millisPerDay = 24 * 60 * 60 * 1000
	year1        = -62_135_596_800_000 // 0001-01-01 UTC, in Unix milliseconds
	year10000    = 253_402_300_800_000

	// sortBytes is the size of the buffer in which records are sorted by day before they are written to disk. Even with
	// 2,000 days, each day's share fills a disk page.
	sortBytes = 16 << 20
	// blockBytes is the target size of the blocks in which sorted records are compressed for the scratch file.
	blockBytes = 256 << 10
)

// dayOf returns the UTC day of a timestamp, counted from the year 1. It clamps timestamps to the years 1 to 9999
// instead of using a null partition directory, which pandas rejects.
func dayOf(timestamp int64) day {
	return day((min(max(timestamp, year1), year10000-1) - year1) / millisPerDay)
}

// noDay is the partition of an Iceberg table for records without a timestamp.
const noDay day = math.MinInt32

// dayOf returns the day partition for a record timestamp. For an Iceberg table the day is not clamped, because readers
// use it to skip files.
func (l *laterDays) dayOf(timestamp int64) day {
	switch {
	case !l.exact:
		return dayOf(timestamp)
	case timestamp == columns.NoTimestamp:
		return noDay
	case timestamp < 0:
		return day((timestamp+1)/millisPerDay - 1)
	}
	return day(timestamp / millisPerDay) // overflows only for timestamps so large that the record becomes a dead letter
}

func (d day) start() time.Time { return time.UnixMilli(int64(d)*millisPerDay + year1).UTC() }

// laterDays buffers the records that belong to other days than the file being written, and sorts them by day in a
// scratch file. The records of one day keep their order.
type laterDays struct {
	spool         spill.File
	memoryBytes   int
	exact         bool      // true for an Iceberg table, whose days count from 1970 and are not clamped
	memory        []byte    // encoded records
	runs          []stretch // the ranges of the memory buffer, each with consecutive records of one day
	blocks        []stretch // the compressed blocks in spool, each with records of one day
	plain, packed []byte    // buffers for one block, uncompressed and compressed
}

// stretch is the bytes [start, end), which hold records of one day.
type stretch struct {
	day        day
	start, end int64
}

func byDayAndPlace(a, b stretch) int {
	return cmp.Or(cmp.Compare(a.day, b.day), cmp.Compare(a.start, b.start))
}

func (l *laterDays) add(r *columns.Record) error { return l.addTo(l.dayOf(r.Timestamp), r) }

func (l *laterDays) addTo(d day, r *columns.Record) error {
	start := int64(len(l.memory))
	if n := len(l.runs); n == 0 || l.runs[n-1].day != d || start-l.runs[n-1].start >= blockBytes {
		l.runs = append(l.runs, stretch{day: d, start: start})
	}
	l.memory = appendRecord(l.memory, r)
	l.runs[len(l.runs)-1].end = int64(len(l.memory))
	if len(l.memory) < l.memoryBytes {
		return nil
	}
	return l.spill()
}

// spill sorts the buffered records by day, and appends them to the scratch file as compressed blocks.
func (l *laterDays) spill() error {
	slices.SortFunc(l.runs, byDayAndPlace)
	l.plain = l.plain[:0]
	for i, run := range l.runs {
		l.plain = append(l.plain, l.memory[run.start:run.end]...)
		if i+1 < len(l.runs) && l.runs[i+1].day == run.day && len(l.plain) < blockBytes {
			continue
		}
		//nolint:staticcheck // its successor takes at most 8 MiB, and a row can be larger
		l.packed, l.plain = s2.Encode(l.packed[:cap(l.packed)], l.plain), l.plain[:0]
		l.blocks = append(l.blocks, stretch{run.day, l.spool.Size(), l.spool.Size() + int64(len(l.packed))})
		if _, err := l.spool.Write(l.packed); err != nil {
			return err
		}
	}
	l.memory, l.runs = l.memory[:0], l.runs[:0]
	return nil
}

// drain decodes each buffered record into r and calls visit, in order of days. It calls endOfDay after the last record
// of each day, and finally empties l.
func (l *laterDays) drain(r *columns.Record, visit func(*columns.Record) error, endOfDay func() error) error {
	if err := l.spill(); err != nil {
		return err
	}
	slices.SortFunc(l.blocks, byDayAndPlace)
	for i, block := range l.blocks {
		if err := l.load(block); err != nil {
			return fmt.Errorf("read a scratch file: %w", err)
		}
		for rest := encoded(l.plain); len(rest) > 0; {
			rest.record(r)
			if err := visit(r); err != nil {
				return err
			}
		}
		if i+1 == len(l.blocks) || l.blocks[i+1].day != block.day {
			if err := endOfDay(); err != nil {
				return err
			}
		}
	}
	l.blocks = l.blocks[:0]
	l.spool.Reset()
	return nil
}

func (l *laterDays) load(block stretch) (err error) {
	size := int(block.end - block.start)
	l.packed = slices.Grow(l.packed[:0], size)[:size]
	if n, err := l.spool.ReadAt(l.packed, block.start); n < size {
		return err
	}
	l.plain, err = s2.Decode(l.plain[:cap(l.plain)], l.packed)
	return err
}

// appendRecord encodes a record without its partition. Only this process reads the encoding, so it may change freely.
func appendRecord(dst []byte, r *columns.Record) []byte {
	for _, n := range [...]int64{r.Offset, r.Timestamp, int64(r.TimestampType), int64(r.LeaderEpoch)} {
		dst = binary.AppendVarint(dst, n)
	}
	dst = binary.AppendVarint(appendBytes(appendBytes(dst, r.Key), r.Value), int64(len(r.Headers)))
	for _, header := range r.Headers {
		dst = appendBytes(appendBytes(dst, header.Key), header.Value)
	}
	return dst
}

func appendBytes(dst, data []byte) []byte {
	if data == nil {
		return binary.AppendVarint(dst, -1)
	}
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

// encoded is a read cursor over records that appendRecord has encoded.
type encoded []byte

func (e *encoded) record(r *columns.Record) {
	r.Offset, r.Timestamp, r.TimestampType, r.LeaderEpoch = e.number(), e.number(), int8(e.number()), int32(e.number())
	r.Key, r.Value, r.Headers = e.bytes(), e.bytes(), r.Headers[:0]
	for range e.number() {
		r.Headers = append(r.Headers, columns.Header{Key: e.bytes(), Value: e.bytes()})
	}
}

func (e *encoded) number() int64 {
	n, size := binary.Varint(*e)
	*e = (*e)[size:]
	return n
}

func (e *encoded) bytes() (data []byte) {
	if size := e.number(); size >= 0 {
		data, *e = (*e)[:size], (*e)[size:]
	}
	return data
}
