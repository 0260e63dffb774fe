package load

import (
	"encoding/binary"
	"encoding/hex"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/latency"
	"github.com/firnlog/firn/internal/retry"
)

// The start of a tracked value is overwritten with the run id and the record number, as JSON:
// {"run":"0123456789abcdef","n":"0123456789abcdef",
const (
	stampRun    = `{"run":"`
	stampNumber = `","n":"`
	stampEnd    = `",`
	hexDigits   = 16
	runAt       = len(stampRun)
	numberAt    = runAt + hexDigits + len(stampNumber)
	// StampBytes is the size of the run id and record number prefix, and thus the minimum value size for EndToEnd.
	StampBytes = numberAt + hexDigits + len(stampEnd)
)

func appendHex(dst []byte, n uint64) []byte {
	return hex.AppendEncode(dst, binary.BigEndian.AppendUint64(nil, n))
}

func appendStamp(dst []byte, run uint64, number int64) []byte {
	dst = appendHex(append(dst, stampRun...), run)
	dst = appendHex(append(dst, stampNumber...), uint64(number))
	return append(dst, stampEnd...)
}

// parseStamp returns the record number in a value. ok is false if the record is not from this run.
func parseStamp(value []byte, run uint64) (number int64, ok bool) {
	if len(value) < StampBytes {
		return 0, false
	}
	var raw [16]byte
	if _, err := hex.Decode(raw[:8], value[runAt:runAt+hexDigits]); err != nil {
		return 0, false
	}
	if _, err := hex.Decode(raw[8:], value[numberAt:numberAt+hexDigits]); err != nil {
		return 0, false
	}
	number = int64(binary.BigEndian.Uint64(raw[8:]))
	return number, binary.BigEndian.Uint64(raw[:8]) == run && number >= 0
}

// ledger tracks which records of one benchmark phase (warm-up or measurement) have been acknowledged and received.
type ledger struct {
	run      uint64
	schedule latency.Schedule
	total    int64
	arrived  chan struct{} // signalled without blocking when records of this run arrive

	mu         sync.Mutex // guards the fields below
	known      numbers    // the acknowledged records
	received   numbers
	missing    int64 // the number of records that are acknowledged but not yet received
	count      int64 // number of distinct records received
	bytes      int64
	duplicates int64
	last       time.Time // when the last record was received
	latency    *latency.Histogram
}

func newLedger(run uint64, p phase) *ledger {
	return &ledger{run: run, schedule: p.schedule, total: p.total, arrived: make(chan struct{}, 1),
		latency: latency.NewHistogram()}
}

// stamp implements tracker.
func (l *ledger) stamp(value []byte, number int64) { appendStamp(value[:0], l.run, number) }

// acknowledged implements tracker.
func (l *ledger) acknowledged(number int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known.add(number) && !l.received.has(number) {
		l.missing++
	}
}

var _ tracker = (*ledger)(nil)

// take marks the fetched records as received at now.
func (l *ledger) take(fetches kgo.Fetches, now time.Time) {
	ours := false
	l.mu.Lock()
	fetches.EachRecord(func(record *kgo.Record) {
		number, ok := parseStamp(record.Value, l.run)
		if !ok || number >= l.total {
			return
		}
		ours, l.last = true, now
		if !l.received.add(number) {
			l.duplicates++
			return
		}
		l.count++
		l.bytes += int64(len(record.Key) + len(record.Value))
		l.latency.Record(now.Sub(l.schedule.At(number)))
		if l.known.has(number) {
			l.missing--
		}
	})
	l.mu.Unlock()
	if !ours {
		return
	}
	retry.Wake(l.arrived)
}

// complete reports whether every acknowledged record has been received.
func (l *ledger) complete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.missing == 0
}

// numbers is a bit set of record numbers.
type numbers []uint64

// add inserts number into the set, and reports whether it was absent before.
func (n *numbers) add(number int64) bool {
	word, bit := number/64, uint64(1)<<(number%64)
	for int64(len(*n)) <= word {
		*n = append(*n, 0)
	}
	isNew := (*n)[word]&bit == 0
	(*n)[word] |= bit
	return isNew
}

func (n *numbers) has(number int64) bool {
	word := number / 64
	return word < int64(len(*n)) && (*n)[word]&(1<<(number%64)) != 0
}
