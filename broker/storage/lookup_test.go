package storage

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

func TestAFollowerKnowsTheRecordWithTheLargestTimestampAfterARestart(t *testing.T) {
	d, m, l := follower(t, Config{IndexIntervalBytes: 4096})
	builder := record.NewBuilder(record.PlainProducer())
	builder.Append(9000, nil, []byte("newest"))
	builder.Append(8000, nil, []byte("last"))
	_, err := l.AppendFetched(5, sent(builder.Build(), 3, 2))
	if err := errors.Join(err, l.Flush(), l.saveCheckpoint(), m.Close()); err != nil {
		t.Fatal(err)
	}
	m, l = d.open(t, Config{IndexIntervalBytes: 4096})
	if found, _, err := l.MaxTimestamp(5); err != nil || found.Offset != 3 {
		t.Errorf("got %+v, %v; want offset 3", found, err)
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestLookupScansASegmentWithMarkersOnce(t *testing.T) {
	const batches, now = 640, 1 << 40
	config, d, read := Config{IndexIntervalBytes: 4096, SegmentBytes: 1 << 30, SegmentMs: 1 << 60}, newDisk(), &atomic.Int64{}
	m, l := d.open(t, config)
	l.Follow(5)
	for i := range int64(batches) { // 40 MiB, with each record after a marker
		builder := record.NewBuilder(record.PlainProducer())
		builder.Append(1000+i, nil, make([]byte, 64<<10))
		marker := record.NewEndMarker(1, 0, now+i, record.EndMarker{})
		if _, err := l.AppendFetched(5, joined(sent(marker, 2*i, 2), sent(builder.Build(), 2*i+1, 2))); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(l.Flush(), m.Close()); err != nil {
		t.Fatal(err)
	}
	m, l = d.open(t, config, func(o *ManagerOptions) {
		o.FS = vfs.NewFaulty(o.FS, func(op vfs.Op) error {
			if op.Kind == vfs.OpRead {
				read.Add(1)
			}
			return nil
		})
	})
	defer m.Close()
	readsOf := func(timestamp, want int64) int64 {
		before := read.Load()
		if found, ok, err := l.OffsetForTimestamp(timestamp, 2*batches); err != nil || ok != (want >= 0) || ok && found.Offset != want {
			t.Errorf("timestamp %d: %+v, %v, %v; want offset %d", timestamp, found, ok, err, want)
		}
		return read.Load() - before
	}
	if first, second := readsOf(5000, -1), readsOf(5000, -1); first < batches || second > 0 {
		t.Errorf("a seek past the records takes %d reads, and then %d", first, second)
	}
	if reads := readsOf(1600, 1201); reads > batches/4 {
		t.Errorf("a seek after the scan takes %d reads", reads)
	}
	want := TimestampOffset{Offset: 2*batches - 1, Timestamp: 1000 + batches - 1, Epoch: 2}
	for again := range 2 {
		before := read.Load()
		if found, _, err := l.MaxTimestamp(2 * batches); found != want || err != nil || again > 0 && read.Load() > before {
			t.Errorf("the largest timestamp is %+v, %v after %d reads", found, err, read.Load()-before)
		}
	}
}
