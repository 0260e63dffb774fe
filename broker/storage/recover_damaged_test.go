package storage

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

func TestAbortedRecordsStayAbortedIfTheSegmentOfTheirMarkerIsMissing(t *testing.T) {
	d := newDisk()
	m, l := d.open(t, Config{})
	l.Follow(0)
	data := batchOf(1, 1000, func(o *record.BuilderOptions) {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = 7, 0, 0, true
	})
	marker := record.NewEndMarker(7, 0, 1000, record.EndMarker{Type: record.Abort})
	for offset, batch := range []record.Batch{data, marker} {
		_, err := l.AppendFetched(0, sent(batch, int64(offset), 0))
		if err = errors.Join(err, l.Roll()); err != nil {
			t.Fatal(err)
		}
	}
	closeManager(t, m)
	if err := d.fs.Remove(segmentPath(scenarioFolder, 1, logSuffix)); err != nil {
		t.Fatal(err)
	}
	m, l = d.restart(t, true)
	defer closeManager(t, m)
	if aborted, err := l.AbortedTransactions(0, 1); err != nil || len(aborted) != 1 || aborted[0].ProducerID != 7 {
		t.Errorf("the aborted transactions are %v: %v", aborted, err)
	}
}

func TestRecoveryAcceptsAWholeCopyOfASegmentWithAnotherSize(t *testing.T) {
	d := verified(t)
	name := segmentPath(scenarioFolder, 0, logSuffix)
	data, err := vfs.ReadFile(d.fs, name)
	if err != nil {
		t.Fatal(err)
	}
	_, compacted, err := record.Next(data)
	if err = errors.Join(err, vfs.WriteFileAtomic(d.fs, name, compacted)); err != nil {
		t.Fatal(err)
	}
	m, l := d.restart(t, true)
	defer closeManager(t, m)
	readAll(t, l, 2)
	if l.Damage() != nil {
		t.Error(l.Damage())
	}
}
