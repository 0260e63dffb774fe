package worker

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/source"
)

// errForeign is returned for a table that another program has written. If such tables were accepted, a topic's owner
// could modify any table that the cluster's credentials can access.
var errForeign = errors.New("the table has rows of another program, and the cluster writes only to tables that are " +
	"empty or were written by firn: choose another name")

// run is one export to a table. It implements export.Topic.
type run struct {
	*table
	ctx     context.Context
	running *sync.WaitGroup
	export  export.Export
	source  source.Topic

	pin      json.RawMessage // the pin of the uncommitted plan, or nil
	closer   func() error    // closes the bucket; nil unless it is open
	admitted bool            // true once the run has acquired a backfill slot, even if it has since released it
}

// Complete implements export.Topic.
func (r *run) Complete(ctx context.Context, last *export.Plan, request *export.Request) error {
	if loaded := r.destination.Loaded(); loaded != nil && !export.IsOwn(loaded) && len(loaded.Snapshots) > 0 {
		return errForeign
	}
	listed, err := records.ListBounds(ctx, r.source.Brokers.Client, records.OffsetRange{}, kgo.ReadCommitted(),
		[]string{request.Topic})
	if err != nil {
		return err
	}
	request.Wanted = nil
	for partition := range int32(request.Partitions) {
		b, err := listed.Of(ctx, request.Topic, partition)
		if err != nil {
			return err
		}
		end := max(b.End, b.LogStart)
		request.Wanted = append(request.Wanted, export.Wanted{
			Range: export.Range{Partition: partition, From: b.LogStart, To: end}, LogStart: b.LogStart, LogEnd: end,
		})
	}
	if err := r.includeKept(ctx, last, request); err != nil {
		return err
	}
	from, offsets := map[int32]int64{}, int64(0)
	for _, wanted := range request.Wanted {
		if start := request.Start(last, wanted); start < wanted.To {
			from[wanted.Partition], offsets = start, offsets+wanted.To-start
		}
	}
	// Pin the objects that this run will read. That also releases any pin left by a killed process.
	pin, err := tables.PinCall.Call(ctx, r.node, tables.PinRequest{Job: r.job.ID, From: from})
	r.detour(errors.Join(err, r.use(ctx, pin)))
	if last == nil || last.Number == 0 {
		return r.admitBackfill(offsets)
	}
	return nil
}

// includeKept extends the wanted ranges by the hidden records that are kept for the table.
func (r *run) includeKept(ctx context.Context, last *export.Plan, request *export.Request) error {
	if !slices.ContainsFunc(request.Wanted, func(w export.Wanted) bool {
		w.From = 0 // a partition without a position may need any record
		return request.Start(last, w) < w.LogStart
	}) {
		return nil
	}
	kept, err := tables.KeptCall.Call(ctx, r.node, r.job.ID)
	for i, w := range request.Wanted {
		if hidden, found := kept[w.Partition]; found && hidden.From < w.LogStart {
			request.Wanted[i].From, request.Wanted[i].LogStart = hidden.From, hidden.From
		}
	}
	return err
}

// Resume implements export.Topic.
func (r *run) Resume(ctx context.Context, plan *export.Plan) error {
	var pin json.RawMessage
	if _, err := r.export.Work().Pin(ctx, plan, &pin); err != nil {
		return err
	}
	r.detour(r.use(ctx, pin))
	if plan.Number == 1 {
		return r.admitBackfill(export.CountOffsets(plan.Ranges()))
	}
	return nil
}

// use makes the run read a pin's objects directly from the bucket. Without a pin, it reads through the brokers.
func (r *run) use(ctx context.Context, document json.RawMessage) error {
	r.closeBucket()
	r.pin = nil
	if len(document) == 0 || string(document) == "null" {
		return nil
	}
	var pin view.Pin
	r.pin = document
	if err := json.Unmarshal(document, &pin); err != nil {
		return err
	}
	snapshot, err := reader.PinnedSnapshot(&pin)
	if err != nil {
		return err
	}
	if snapshot.TopicID != r.job.Table.TopicID {
		return errors.New("the plan's pin belongs to another topic")
	}
	// Do not trust the store URL in the pin: anyone who can write to the table could have changed it.
	bucket, closer, err := r.OpenBucket(ctx, r.job.Config.Store)
	if err == nil {
		r.closer = closer
		r.source.Use(bucket, snapshot)
	}
	return err
}

func (r *run) closeBucket() {
	r.source.Use(nil, nil)
	if r.closer != nil {
		_ = r.closer() // nothing was written, so the error does not matter
		r.closer = nil
	}
}

// detour logs why the run reads through the brokers instead of the bucket. It ignores a nil reason.
func (r *run) detour(reason error) {
	if reason != nil {
		r.note(r.ctx, true, "reading uploaded records through the brokers: %s", reason)
	}
}

// reportObject asks the node to check a missing or corrupt object. Brokers that serve the segment from a local copy
// might otherwise never notice the damage.
func (r *run) reportObject(key string, corrupt bool) {
	// The report is best effort, so an error is ignored.
	_, _ = tables.SuspectCall.Call(r.ctx, r.node, tables.Suspect{Job: r.job.ID, Key: key, Corrupt: corrupt})
}

// Pin implements export.Topic.
func (r *run) Pin() json.RawMessage { return r.pin }

// Release implements export.Topic.
func (r *run) Release() {
	if r.pin != nil {
		// If this fails, the next export run releases the pin.
		_, _ = tables.PinCall.Call(r.ctx, r.node, tables.PinRequest{Job: r.job.ID})
		r.pin = nil
	}
}
