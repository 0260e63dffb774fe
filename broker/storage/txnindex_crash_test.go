package storage

import (
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/vfs"
)

// Transactions and power loss after a clean shutdown: aborted records stay invisible.
func TestAnAbortedTransactionSurvivesAPowerLossAfterAShutdown(t *testing.T) {
	files, synced := vfs.NewMem(), map[string]bool{}
	d := &disk{store: newMemoryStore(), fs: vfs.NewFaulty(files, func(op vfs.Op) error {
		if op.Kind == vfs.OpSync {
			synced[op.Name] = true
		}
		return nil
	})}
	m, l := d.open(t, Config{})
	l.Follow(0)
	data := batchOf(1, 1000, func(o *record.BuilderOptions) {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = 7, 0, 0, true
	})
	marker := record.NewEndMarker(7, 0, 1000, record.EndMarker{Type: record.Abort})
	if _, err := l.AppendFetched(0, joined(sent(data, 0, 0), sent(marker, 1, 0))); err != nil {
		t.Fatal(err)
	}
	index := segmentPath(l.partitionDir().path(), 0, txnIndexSuffix)
	closeManager(t, m)
	if !synced[index] {
		t.Error("the shutdown has not synced the transaction index")
	}

	// Earlier releases did not sync it, so it may have its size without its content.
	if err := vfs.WriteFileAtomic(files, index, make([]byte, txnEntrySize)); err != nil {
		t.Fatal(err)
	}
	m, l = d.restart(t, true)
	defer closeManager(t, m)
	if aborted, err := l.AbortedTransactions(0, 2); err != nil || len(aborted) != 1 || aborted[0].ProducerID != 7 {
		t.Errorf("the aborted transactions are %v: %v", aborted, err)
	}
}
