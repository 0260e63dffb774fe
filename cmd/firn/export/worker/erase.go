package worker

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/erase/keylist"
)

// erasing is the retry state for applying a job's erasure to its table. The node replaces the job once the erasure is
// confirmed.
type erasing struct {
	failure error // the error of the last attempt
	next    time.Time
	backoff retry.Backoff
}

// eraseIfDue attempts the job's erasure, if it has one and the retry delay has passed. A failure does not stop the
// export, because retention could meanwhile delete records that are not exported yet.
func (r *run) eraseIfDue(ctx context.Context, request export.Request) {
	if r.job.Erasure == nil || time.Now().Before(r.erasing.next) {
		return
	}
	if err := r.erase(ctx, request, r.job.Erasure); err != nil {
		r.erasing.failure, r.erasing.next = fmt.Errorf("erase records: %w", err), time.Now().Add(r.erasing.backoff.Next())
	} else {
		r.erasing.failure, r.job.Erasure = nil, nil
	}
}

func (r *run) erase(ctx context.Context, request export.Request, order *tables.Erasure) error {
	bucket, closeBucket, err := r.OpenBucket(ctx, r.job.Config.Store)
	if err != nil {
		return err
	}
	list, err := keylist.Load(ctx, bucket, order.KeyList)
	_ = closeBucket()
	if err != nil { // nothing was written, so a close error does not matter
		return err
	}
	var unreached []string
	rows, err := r.export.Erase(ctx, request, export.Erasure{
		ID: order.ID, Ends: order.Ends, Epochs: order.Epochs, OrderedMs: order.OrderedAt,
		Values: valuesOf(list, func(rows string) { unreached = append(unreached, "table "+r.job.Table.Table+": "+rows) }),
		Selects: func(partition int32, offset int64, key []byte) bool {
			_, found := list.Find(partition, offset, key)
			return found || r.job.Table.DecodesKeys() && list.HasAlias(key)
		},
		IsOther: func(partition int32, offset, timestampMs int64, key []byte) bool {
			if r.job.Table.DecodesKeys() { // a fingerprint has the raw key
				key = nil
			}
			return list.IsOther(partition, offset, timestampMs, key)
		},
	})
	// A 404 does not prove that there are no rows: it may come from a proxy, or from a catalog that hides the table.
	if err == nil && r.destination.Loaded() == nil {
		return errors.New("the table was not found, so the erasure waits until the export has found or created it")
	}
	if err == nil {
		erased := tables.Erased{Job: r.job.ID, UUID: r.destination.Loaded().UUID, Rows: rows, Unreached: unreached}
		_, err = tables.ErasedCall.Call(ctx, r.node, erased)
	}
	return err
}

// valuesOf returns nil for a list of keys or offsets.
func valuesOf(list *keylist.List, unreached func(rows string)) *export.Values {
	if list.Terms() == nil {
		return nil
	}
	newMatcher := func() export.Matcher {
		matcher := list.Matcher()
		return func(value []byte, headers iter.Seq2[[]byte, []byte]) (erase, unknown bool, _ error) {
			m, err := matcher.Match(value, headers)
			return err == nil && m.Erase, err == nil && !m.Erase && m.Doubt != nil, err
		}
	}
	return &export.Values{
		Fields: list.Spellings(), Enveloped: list.HasEnvelopes(), Former: list.IsFormer(), Judge: list.JudgeCell,
		Found: list.HasRow, FoundAll: list.HasAllRows(), Kept: list.KeepsRow,
		NewMatcher: newMatcher, Unreached: unreached,
	}
}

func (w *worker) decodeKeys(ctx context.Context, request tables.Keys) (tables.DecodedKeys, error) {
	layout := export.Layout{Schema: request.Table.Schema, Mode: request.Table.Mode}
	schemas := tables.Schemas{Node: w.node, Table: request.Table}
	forms, unknown, err := export.TableKeys(ctx, layout, schemas, request.Table.Topic, request.Keys)
	return tables.DecodedKeys{Forms: forms, Unknown: unknown}, err
}
