//go:build linux

package replay

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/broker/record"
)

// bareLogs are the files of a Bare.
type bareLogs struct {
	Bare
	sealing errgroup.Group

	mu          sync.Mutex // guards the field below
	byPartition map[int32]*bareLog
}

func (l *bareLogs) of(partition int32) *bareLog {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byPartition[partition] == nil {
		l.byPartition[partition] = &bareLog{logs: l, partition: partition}
	}
	return l.byPartition[partition]
}

// close is called when no connection is left.
func (l *bareLogs) close() error {
	err := l.sealing.Wait()
	for _, log := range l.byPartition {
		if log.file != nil {
			err = errors.Join(err, log.file.Close())
		}
	}
	return err
}

// bareLog is one partition.
type bareLog struct {
	logs      *bareLogs
	partition int32

	mu                 sync.Mutex // guards the fields below
	file               *os.File   // nil before its first batch
	number, size       int64      // of the file
	batchSize, records int64
}

func (l *bareLog) name(number int64) string {
	return filepath.Join(l.logs.Dir, fmt.Sprint(l.partition, "-", number))
}

func (l *bareLog) append(batch record.Batch) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.batchSize, l.records = int64(len(batch)), int64(batch.Count())
	if most := l.logs.SegmentBytes; most > 0 && l.file != nil && l.size+l.batchSize > most {
		l.seal()
	}
	if l.file == nil {
		if l.file, err = os.Create(l.name(l.number)); err != nil {
			return err
		}
	}
	_, err = l.file.WriteAt(batch, l.size)
	l.size += l.batchSize
	return err
}

// seal has the file synced and the oldest one removed, beside the appends. It needs mu.
func (l *bareLog) seal() {
	sealed, oldest := l.file, l.number-l.logs.RetentionBytes/l.logs.SegmentBytes-1
	l.file, l.number, l.size = nil, l.number+1, 0
	l.logs.sealing.Go(func() error { return errors.Join(sealed.Sync(), sealed.Close()) })
	if oldest >= 0 {
		l.logs.sealing.Go(func() error { return os.Remove(l.name(oldest)) })
	}
}

// find tells where the whole batches are that fit into so many bytes from an offset on.
func (l *bareLog) find(offset, most int64) (file int, position, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.file == nil {
		return -1, 0, 0
	}
	position = offset / l.records * l.batchSize
	return int(l.file.Fd()), position, max(min(most/l.batchSize*l.batchSize, l.size-position), 0)
}
