package worker

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/firnlog/firn/cluster/tables"
	"github.com/firnlog/firn/internal/duplex"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/table/catalog"
	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/tiering/objectstore"
)

// retryMin and retryMax bound the backoff after a failed export run, which replaces the table's usual interval.
const retryMin, retryMax = time.Second, time.Minute

// Options are the worker's dependencies.
type Options struct {
	// FS holds the scratch files.
	FS     vfs.FS
	Runner export.Runner
	IsDead func(export.Runner) bool
	// OpenTable opens a table like catalog.Open. It must fill in options.Store.
	OpenTable func(ctx context.Context, options catalog.Options) (*catalog.Handle, error)
	// OpenBucket opens the cluster's object store for reading.
	OpenBucket func(ctx context.Context, url string) (bucket objectstore.Bucket, closeIt func() error, err error)
}

// worker holds the state shared by all tables of the export process.
type worker struct {
	Options
	node      *duplex.Conn
	backfills *limit.Gate
	jobs      sync.Map // maps a topic id to a channel that is closed when the topic's current job ends
}

// New wraps the connection to the node, and registers the worker's handlers on it. Call Run on the result to serve
// export jobs.
func New(node net.Conn, options Options) *duplex.Conn {
	w := &worker{Options: options, node: duplex.New(node), backfills: limit.NewGate(maxBackfills)}
	tables.KeepCall.Serve(w.node, w.keep)
	tables.DecodeKeysCall.Serve(w.node, w.decodeKeys)
	return w.node
}

// InProcess returns a launcher that runs the worker on goroutines of the node's own process.
func InProcess(options Options) tables.Launcher {
	return func() (net.Conn, func() error, error) {
		ours, theirs := net.Pipe()
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			New(theirs, options).Run(context.Background())
		}()
		return ours, func() error { <-ended; return nil }, nil
	}
}

// keep handles tables.KeepCall. It exports the job's topic at the table's interval, and reports each result to the
// node, until ctx ends or a report fails.
func (w *worker) keep(ctx context.Context, job tables.Job) (struct{}, error) {
	ended := make(chan struct{})
	defer close(ended)
	defer w.jobs.CompareAndDelete(job.Table.TopicID, ended)
	if withdrawn, found := w.jobs.Swap(job.Table.TopicID, ended); found && job.Erasure != nil {
		select { // wait for the previous job, which may still be writing a file that contains records to erase
		case <-withdrawn.(chan struct{}):
		case <-ctx.Done():
		}
	}
	backoff := retry.Backoff{Min: retryMin, Max: retryMax}
	t := &table{worker: w, job: job, erasing: erasing{backoff: backoff}}
	if job.Table.KeepsTombstones {
		t.tombstonesKeptSince = time.Now()
	}
	defer t.close()
	for {
		started := time.Now()
		result, failure := t.run(ctx)
		if _, err := tables.ReportCall.Call(ctx, w.node, t.report(ctx, result, failure)); err != nil {
			return struct{}{}, err
		}
		pause := job.Table.Interval - time.Since(started)
		// Use the retry backoff only if the export itself failed, not just table maintenance.
		if failure != nil && !errors.Is(failure, export.ErrMaintenance) {
			t.close() // so that the retry rereads the catalog's config file, which may have been fixed
			pause = backoff.Next()
		} else {
			backoff.Reset()
		}
		if t.erasing.failure != nil {
			pause = min(pause, retryMax)
		}
		if err := retry.Sleep(ctx, pause); err != nil {
			return struct{}{}, err
		}
	}
}
