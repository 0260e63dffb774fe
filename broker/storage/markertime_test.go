package storage

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/record"
)

func TestMarkerTimestampChangesNoExpiry(t *testing.T) {
	const importer, roll = 7, -100
	type batch struct{ producer, timestamp int64 }
	own := func(timestamp int64) batch { return batch{importer, timestamp} }
	other := func(timestamp int64) batch { return batch{-1, timestamp} }
	for name, test := range map[string]struct {
		log  []batch
		want int64
	}{
		"the producer's last batch counts, not its newest": {[]batch{own(900), own(500), other(700)}, 500},
		"that batch may be in a sealed segment":            {[]batch{own(500), other(roll)}, 500},
		"that batch may have no timestamp":                 {[]batch{own(500), own(-1)}, -1},
		"a segment without timestamps gets none":           {[]batch{own(500), other(roll), other(-1)}, -1},
		"without a batch, the segment keeps its maximum":   {[]batch{other(700), other(600)}, 700},
		"an empty segment gets that of its predecessor":    {[]batch{other(700), other(roll)}, 700},
		"in an empty log, the marker keeps nothing":        {nil, 0},
	} {
		t.Run(name, func(t *testing.T) {
			d, sequence := newDisk(), int32(0)
			m, l := d.open(t, Config{})
			for _, b := range test.log {
				switch {
				case b.timestamp == roll:
					if err := errors.Join(l.Roll(), l.Flush()); err != nil {
						t.Fatal(err)
					}
				case b.producer == importer:
					appendTransactional(t, l, batchOf(1, b.timestamp, func(o *record.BuilderOptions) {
						o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = importer, 0, sequence, true
					}), 0)
					sequence++
				default:
					appendBatch(t, l, batchOf(1, b.timestamp), 0, 1)
				}
			}
			before := l.MarkerTimestamp(importer)
			closeManager(t, m)
			m, l = d.open(t, Config{})
			defer closeManager(t, m)
			if after := l.MarkerTimestamp(importer); before != test.want || after != test.want {
				t.Errorf("the timestamp is %d, and %d after a restart, want %d", before, after, test.want)
			}
		})
	}
}

func TestMarkerTimestampOfAnEmptyLogDoesNotExpireRecordsWithoutTimestamps(t *testing.T) {
	m, l := newDisk().open(t, Config{})
	defer closeManager(t, m)
	appendTransactional(t, l, record.NewEndMarker(7, 0, l.MarkerTimestamp(7), record.EndMarker{Type: record.Abort}), 0)
	appendBatch(t, l, batchOf(1, record.NoTimestamp), 0, 1)
	if segments := l.Segments(); len(segments) != 2 || segments[1].MaxTimestamp != record.NoTimestamp {
		t.Errorf("the record is not in a segment without timestamps: %+v", segments)
	}
}

func TestMarkerTimestampKeepsRecordsWithoutTimestampsBesideOldOnes(t *testing.T) {
	m, l := newDisk().open(t, Config{})
	defer closeManager(t, m)
	appendBatch(t, l, batchOf(1, 1000), 0, 2*backdatedMs)
	appendBatch(t, l, batchOf(1, record.NoTimestamp), 0, 2*backdatedMs)
	if segments := l.Segments(); len(segments) != 2 {
		t.Errorf("the record shares a segment with an old one: %+v", segments)
	}
	appendBatch(t, l, batchOf(1, 1000), 0, 2*backdatedMs)
	if before := l.NowMs(); l.MarkerTimestamp(7) < before || l.MarkerTimestamp(7) == 1000 {
		t.Errorf("a marker gets the time %d", l.MarkerTimestamp(7))
	}
}
