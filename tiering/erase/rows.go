package erase

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// An offset stands for the record that the log has there. The topic's table may also have a row of an earlier topic or
// of a lost record at that offset, so an erasure by offset takes fingerprints of its records before it removes them.

// precautionTimeout limits the time to take fingerprints for a table that is not known to reuse offsets.
const precautionTimeout = 30 * time.Second

// ErrAmbiguousRows means that an erasure by offset could remove a table's row of another record.
var ErrAmbiguousRows = errors.New("the topic's table also has rows of an earlier topic or of lost records")

const allRowsAdvice = "add --all-rows (HTTP: all_rows=true) to remove every row at the listed offsets"

// reusesOffsets reports whether a topic's table is known to have rows of an earlier topic or of lost records.
func reusesOffsets(img *image.Image, id kafka.TopicID) bool {
	topic, _ := img.TopicInfoByID(id)
	current, _ := settings.LocationsOf(topic.Configs).Current(settings.ExportOf(topic.Configs).Table)
	return current.ReusesOffsets
}

// needsFingerprints reports whether the request must distinguish the rows that a table has at one offset.
func (r Request) needsFingerprints(topic *image.Topic) bool {
	return r.List.ByOffset() && !r.AllRows && settings.ExportOf(topic.Configs).Table != ""
}

// identify returns the request's list, with fingerprints if it needs them. It fails with ErrAmbiguousRows if the table
// reuses offsets and a listed one has no record.
func (r *Eraser) identify(ctx context.Context, img *image.Image, topic *image.Topic, request Request) (
	*keylist.List, error,
) {
	if !request.needsFingerprints(topic) {
		return request.List, nil
	}
	if !reusesOffsets(img, topic.ID) {
		// The export may yet notice a loss. That is rare, so a slow or damaged object must not prevent the erasure.
		ctx, cancel := context.WithTimeout(ctx, precautionTimeout)
		defer cancel()
		list, _ := r.fingerprinted(ctx, topic.ID, request.List)
		return list, nil
	}
	list, err := r.fingerprinted(ctx, topic.ID, request.List)
	if isDamage(err) {
		return nil, fmt.Errorf("%w, and a listed record is unreadable (%w): repair it, or %s", ErrAmbiguousRows, err,
			allRowsAdvice)
	} else if err != nil {
		return nil, fmt.Errorf("read the listed records: %w", err)
	}
	if partition, offset, found := list.WithoutFingerprint(); found {
		return nil, fmt.Errorf("%w, and the topic has no record at %d:%d that shows which row is meant: erase by key, "+
			"or %s", ErrAmbiguousRows, partition, offset, allRowsAdvice)
	}
	return list, nil
}

// fingerprinted reads the records at the listed offsets. After an error, the result has the fingerprints taken so far.
func (r *Eraser) fingerprinted(ctx context.Context, topic kafka.TopicID, list *keylist.List) (*keylist.List, error) {
	ctx = objectstore.WithFlow(ctx, dryRunFlow{})
	return list.Fingerprinted(func(add func(int32, int64, int64, []byte)) error {
		var ends []image.ErasedPartition
		err := retry.Do(ctx, untilFinal(), func() (err error) { ends, err = r.highWatermarks(ctx, topic); return err })
		for i := 0; i < len(ends) && err == nil; i++ {
			t := target{list: list, partition: int32(i), covered: ends[i], heavy: r.options.Heavy}
			from, to := list.Span(t.partition)
			t.covered.Next, t.covered.End = max(t.covered.Next, from), min(t.covered.End, to)
			err = r.walk(ctx, topic, t, t.mayBeIn, t.fingerprinter(add))
		}
		return err
	})
}

// fingerprinter returns a function that passes each listed record of a batch to add.
func (t *target) fingerprinter(add func(int32, int64, int64, []byte)) func(record.Batch) error {
	var records record.Iterator
	f := t.finder()
	return func(batch record.Batch) error {
		if !t.covers(batch) || !t.list.MayMatch(t.partition, batch.BaseOffset(), batch.NextOffset()) {
			return nil
		}
		t.heavy.Yield()
		_ = records.Reset(batch) // records.Err returns the error
		for records.Next() {
			if f.erases(batch, records.Record()) {
				add(t.partition, records.Offset(), records.Timestamp(), records.Record().Key)
			}
		}
		return asDamage(batch, records.Err())
	}
}
