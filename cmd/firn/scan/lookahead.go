package scan

import "math"

const (
	// AtOnce is the due time of a record that has no usable timestamp. It is sent as soon as it is its partition's next.
	AtOnce = math.MinInt64
	// lookaheadRecords is the number of following records with which a timestamp is compared.
	lookaheadRecords = 16
	// fewestDelayed keeps one or two late records at a partition's end from making the record before them look early.
	fewestDelayed = 3
)

// scanned is a source record that waits for its due time to be decided.
type scanned struct {
	offset   int64
	time     int64 // the timestamp, or AtOnce
	selected bool
}

// lookahead holds the last records that were read from a partition, oldest offset first.
type lookahead struct {
	records     [lookaheadRecords + 1]scanned
	first, size int
	clock       int64 // the highest due time so far, or AtOnce
}

func (l *lookahead) at(i int) *scanned { return &l.records[(l.first+i)%len(l.records)] }

func (l *lookahead) push(record scanned) {
	*l.at(l.size) = record
	l.size++
}

// pop removes the first record, and returns it with the event time at which it is due. That is its timestamp, unless
// waiting for that would delay most of the following records. Then it is due with the oldest of them, so that a
// timestamp from a wrong clock neither delays its partition nor advances the merge's event time.
func (l *lookahead) pop(lead int64) (record scanned, due int64) {
	record = *l.at(0)
	l.first, l.size = (l.first+1)%len(l.records), l.size-1
	// Records far behind the partition's time are late anyway, and do not show that this one is early. The farther this
	// one jumps ahead, the less that distance matters.
	late := int64(AtOnce + 1)
	if l.clock != AtOnce && record.time != AtOnce {
		late = l.clock - max(lead, (record.time-l.clock)/8)
	}
	delayed, oldest := 0, record.time
	for i := range l.size {
		if time := l.at(i).time; late <= time && time < record.time {
			delayed, oldest = delayed+1, min(oldest, time)
		}
	}
	due = record.time
	if delayed > l.size/2 && delayed >= fewestDelayed {
		due = oldest
	}
	l.clock = max(l.clock, due)
	return record, due
}
