package export

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// smallBytes is the size up to which a range or file is buffered in memory during I/O, without occupying a job.
	// At this size, request latency dominates.
	smallBytes = 1 << 20
	// heldPuts limits the concurrent uploads of one range's buffered files.
	heldPuts = 8
)

// rangeReader visits the batches of one range, as readPastGaps does.
type rangeReader func(visit func(record.Batch, Range) error) (gaps []Range, err error)

// readAhead reads a small range into memory, and returns a reader of the buffer. It returns read unchanged if Overlap
// is 0, if the range's estimated size is 0 or above smallBytes, or if the range turns out to exceed twice smallBytes.
func (e *Export) readAhead(r Range, read rangeReader) (rangeReader, error) {
	if e.Overlap == 0 || r.Bytes == 0 || r.Bytes > smallBytes {
		return read, nil
	}
	var batches []record.Batch
	var wanted []Range
	size := 0
	gaps, err := read(func(batch record.Batch, part Range) error {
		if size += len(batch); size > 2*smallBytes {
			return errEnough
		}
		batches, wanted = append(batches, bytes.Clone(batch)), append(wanted, part)
		return nil
	})
	if errors.Is(err, errEnough) {
		return read, nil
	}
	return func(visit func(record.Batch, Range) error) ([]Range, error) {
		for i, batch := range batches {
			if err := visit(batch, wanted[i]); err != nil {
				return nil, err
			}
		}
		return gaps, nil
	}, err
}

// output is the result of writing one range.
type output struct {
	receipt
	records   int64      // the number of records that were read, whether they were selected or not
	held      []heldFile // small files that stay in memory until flush uploads them
	heldBytes int64
}

type heldFile struct {
	key  string
	data []byte
}

// publishLater is like publish, but if Overlap is set, it keeps small files in memory until output.flush uploads them.
func (j *job) publishLater(ctx context.Context, key string, from *spill.File) error {
	if j.Overlap == 0 || from.Size() > smallBytes {
		return j.publish(ctx, key, from)
	}
	if j.made.heldBytes+from.Size() > smallBytes {
		if err := j.made.flush(ctx, j.Work()); err != nil {
			return err
		}
	}
	data := make([]byte, from.Size())
	if _, err := io.ReadFull(io.NewSectionReader(from, 0, from.Size()), data); err != nil {
		return err
	}
	j.made.held, j.made.heldBytes = append(j.made.held, heldFile{key, data}), j.made.heldBytes+from.Size()
	from.Reset()
	return nil
}

// flush uploads the files that are buffered in memory, and records their sizes.
func (o *output) flush(ctx context.Context, to Ledger) error {
	held := o.held
	o.held, o.heldBytes = nil, 0
	i := 0
	for size, err := range limit.Ordered(ctx, limit.Window[heldFile]{Items: heldPuts}, limit.Each(held),
		func(ctx context.Context, file heldFile) (int64, error) {
			return to.publish(ctx, file.key, bytes.NewReader(file.data), int64(len(file.data)))
		}) {
		if err != nil {
			return err
		}
		o.Sizes[held[i].key] = size
		i++
	}
	return nil
}

// publish uploads a scratch file under key and empties it.
func (j *job) publish(ctx context.Context, key string, from *spill.File) (err error) {
	j.made.Sizes[key], err = j.Work().publish(ctx, key, from, from.Size())
	from.Reset()
	return err
}

// publish uploads a file unless the key exists, and returns the stored size. An earlier attempt's file is kept,
// because it may already have been read, and may hold records that the log has lost since.
func (l Ledger) publish(ctx context.Context, key string, body io.ReaderAt, size int64) (int64, error) {
	info, err := l.Bucket.Stat(ctx, key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return size, l.Bucket.Put(ctx, key, body, size, objectstore.PutOptions{})
	}
	return info.Size, err
}
