package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
)

// After a topic's deletion is undone, a log whose batches all have older leader epochs counts as outdated
// (Log.Predates). Batches copied by a link keep the source cluster's lower epochs, so a log that receives them needs a
// marker file to show that it is current.

// MarkFirstEpoch durably records that the log was created after the undo of a topic deletion. epoch is the restored
// topic's first leader epoch.
func (l *Log) MarkFirstEpoch(epoch kafka.LeaderEpoch) error {
	if l.firstEpoch.Load() >= int32(epoch) {
		return nil
	}
	l.flushing <- struct{}{} // keeps the log from being moved or removed
	defer func() { <-l.flushing }()
	if l.retired.Load() {
		return fmt.Errorf("%s is closed: %w", l.topicPartition, kafka.KafkaStorageError)
	}
	name := l.partitionDir().file(firstEpochName)
	if err := vfs.WriteFileAtomic(l.env.fs, name, fmt.Appendf(nil, "%d\n", epoch)); err != nil {
		return storageError(fmt.Sprintf("record the first leader epoch of %s", l.topicPartition), err)
	}
	l.firstEpoch.Store(int32(epoch))
	return nil
}

// mayHaveFirstEpoch reports whether MarkFirstEpoch recorded this epoch or a later one. It also returns true if the
// marker file is unreadable, so that a read error never causes the log to be deleted.
func (l *Log) mayHaveFirstEpoch(epoch kafka.LeaderEpoch) bool {
	data, err := vfs.ReadFile(l.env.fs, l.partitionDir().file(firstEpochName))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	marked, err := strconv.Atoi(strings.TrimSpace(string(data)))
	return err != nil || marked >= int(epoch)
}
