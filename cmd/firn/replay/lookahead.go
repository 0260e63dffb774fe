package replay

import (
	"math"
	"slices"
)

const (
	// atOnce is the due time of a record that has no usable timestamp. It is sent as soon as it is its partition's next.
	atOnce = math.MinInt64
	// lookaheadRecords is the number of following records with which a timestamp is compared.
	lookaheadRecords = 16
	// fewestOlder keeps one or two late records at the end of a partition from making the record before them look early.
	fewestOlder = 3
)

// scanned is a source record that waits for its due time to be decided.
type scanned struct {
	offset   int64
	time     int64 // the timestamp, or atOnce
	selected bool
}

// lookahead holds the last records that were read from a partition, oldest offset first.
type lookahead struct {
	records     [lookaheadRecords + 1]scanned
	first, size int
}

func (l *lookahead) at(i int) *scanned { return &l.records[(l.first+i)%len(l.records)] }

func (l *lookahead) push(record scanned) {
	*l.at(l.size) = record
	l.size++
}

// pop removes the first record, and returns it with the event time at which it is due. That is its timestamp, unless
// most of the following records are older. Then it is due with them, so that a timestamp from a wrong clock neither
// delays its partition nor advances the replay's event time.
func (l *lookahead) pop() (record scanned, due int64) {
	record = *l.at(0)
	l.first, l.size = (l.first+1)%len(l.records), l.size-1
	var times [lookaheadRecords]int64
	older := times[:0]
	for i := range l.size {
		if time := l.at(i).time; time < record.time && time != atOnce {
			older = append(older, time)
		}
	}
	if len(older) <= l.size/2 || len(older) < fewestOlder {
		return record, record.time
	}
	slices.Sort(older)
	return record, older[l.size/2]
}
