package rewrite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/segment"
)

// Scan calls visit for each batch of an object, and stops at the first error. It returns a *DamagedError if the object
// is missing, corrupt or archived.
func (r *Rewriter) Scan(ctx context.Context, object Stored, visit func(record.Batch) error) error {
	_, err := r.scan(ctx, object, ScanBytes, visit)
	return err
}

// scan is like Scan, but takes a read-ahead limit and also returns the object's tail.
func (r *Rewriter) scan(ctx context.Context, object Stored, aheadBytes int64, visit func(record.Batch) error) (
	*segment.Tail, error,
) {
	source := r.source(ctx, object, reading{aheadBytes: aheadBytes})
	defer source.Close()
	for {
		batch, err := source.nextBatch()
		if err == io.EOF {
			return source.tail, nil
		}
		if err != nil {
			return nil, asDamage(object.Key.BaseOffset, fmt.Errorf("read %s: %w", source.key, err))
		}
		if err := visit(batch); err != nil {
			return nil, err
		}
	}
}

// Filter removes records from one object.
type Filter interface {
	// Append appends batch to dst, without the records to be removed. It must keep transaction markers.
	Append(dst []byte, batch record.Batch) ([]byte, error)
	// StillLost returns those of the object's lost offset ranges that must stay marked as lost. The rest become ordinary
	// offset gaps.
	StillLost(ranges []segment.Lost) []segment.Lost
	// Command returns the command that commits the replacement.
	Command(replace command.ReplaceRange) command.Command
}

// filterBytes is the amount of filtered data that is buffered before it is written to the temporary segment.
const filterBytes = 1 << 20

// Filter replaces the object old with a copy that contains only the records that filter keeps. If the object is no
// longer part of the log, the error is storage.ErrSegmentsChanged.
func (l *Log) Filter(ctx context.Context, old command.SegmentEntry, filter Filter) error {
	s, err := l.replace([]command.SegmentEntry{old}, old.BaseOffset, old.EndOffset)
	if err != nil {
		return err
	}
	defer s.Abort()
	s.command, s.stillLost = filter.Command, filter.StillLost
	s.wanted = func(logStart int64) bool { return logStart < old.EndOffset }
	var kept []byte
	l.lastTail, err = l.scan(ctx, l.stored(old), aheadBytes, func(batch record.Batch) (err error) {
		if kept, err = filter.Append(kept, batch); err == nil && len(kept) >= filterBytes {
			kept, err = kept[:0], s.Append(kept)
		}
		return err
	})
	if err == nil && len(kept) > 0 {
		err = s.Append(kept)
	}
	if err != nil {
		return err
	}
	s.aborted = l.lastTail.AbortedTransactions
	return s.commit(ctx)
}

// Temporary returns the paths of the temporary files of running rewrites and uploads. It syncs the directory, so that
// files already deleted cannot reappear after a crash.
func (r *Rewriter) Temporary() ([]string, error) {
	names, err := r.options.FS.List(r.options.Dir)
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		names[i] = path.Join(r.options.Dir, name)
	}
	return names, errors.Join(r.options.FS.SyncDir(r.options.Dir), r.options.FS.SyncDir(path.Dir(r.options.Dir)))
}
