package storage

import (
	"slices"
	"syscall"
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

func TestALogThatAFullDiskRejectsLeavesNoDirectory(t *testing.T) {
	for failing, struck := 0, true; struck; failing++ {
		left := -1
		d := &disk{store: newMemoryStore(), fs: vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op) error {
			if op.Kind == vfs.OpCreate || op.Kind == vfs.OpWrite {
				left--
				if left == -1 {
					return syscall.ENOSPC
				}
			}
			return nil
		})}
		m, first := d.open(t, Config{})
		tp := kafka.TopicPartition{Topic: first.TopicPartition().Topic, Partition: 7}
		left = failing
		_, err := m.Create(tp, first.TopicID(), Config{}, kafka.UUID{})
		struck, left = err != nil, -1
		names, err := d.fs.List(first.Dir())
		if err != nil || slices.Contains(names, tp.String()) == struck || failing == 0 && !struck {
			t.Errorf("operation %d has failed: %t; the log directory has %v, %v", failing, struck, names, err)
		}
		if _, err := m.Create(tp, first.TopicID(), Config{}, kafka.UUID{}); err != nil {
			t.Errorf("after operation %d has failed, the next attempt returns %v", failing, err)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
