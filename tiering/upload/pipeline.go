package upload

import (
	"context"
	"math/rand/v2"
	"sync"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/lease"
)

// Limits on the number of one partition's segments that are being uploaded or awaiting their commit.
const (
	// minAhead is the number of uncommitted uploads allowed per partition, whatever their size. Large segments use
	// multipart uploads, so allowing more would only delay the first commit.
	minAhead = 4
	// mediumAhead uncommitted uploads are allowed per partition if they total at most mediumAheadBytes. This suits
	// segments that take one request each, and leaves some of the default upload slots to other partitions.
	mediumAhead      = 8
	mediumAheadBytes = 512 << 20
	// smallAhead uncommitted uploads are allowed per partition if they total at most smallAheadBytes. It is several times
	// the number of upload slots, so that uploads continue while the oldest one waits for a slow response.
	smallAhead      = 256
	smallAheadBytes = 8 << 20
)

// fitsAhead reports whether a partition may have the given number and total size of uncommitted uploads.
func fitsAhead(segments int, bytes int64) bool {
	return segments <= minAhead ||
		segments <= mediumAhead && bytes <= mediumAheadBytes ||
		segments <= smallAhead && bytes <= smallAheadBytes
}

// uploaded is an object that is in the bucket but not yet committed. Its upload id stays reserved until the lease is
// released.
type uploaded struct {
	entry command.SegmentEntry
	lease *lease.Lease
}

// flight is an in-flight segment upload.
type flight struct {
	job      Job
	admitted chan struct{} // closed when its first attempt has a slot and has passed the rate limit
	done     chan struct{} // closed when the fields below are set
	uploaded
	err error
}

// pipeline uploads consecutive segments of a partition in parallel, and returns them in order. Unlike limit.Ordered, it
// releases the leases of results that are not used, and can repeat an upload. Only one goroutine calls its methods.
type pipeline struct {
	task    *Task
	log     *storage.Log
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	flights []*flight // oldest first
	bytes   int64     // the total size of the segments in flights
}

// newPipeline returns an empty pipeline. The caller must close it.
func (t *Task) newPipeline(ctx context.Context, log *storage.Log) *pipeline {
	p := &pipeline{task: t, log: log}
	p.ctx, p.cancel = context.WithCancel(ctx)
	return p
}

// close cancels the remaining uploads, waits for them, and releases their leases.
func (p *pipeline) close() {
	p.cancel()
	p.running.Wait()
	for _, f := range p.flights {
		f.lease.Release()
	}
}

// awaitRoom reports whether job may be added to the pipeline. With minAhead or more uploads in flight, it first waits
// until all of them have an upload slot, and returns false if the oldest finishes meanwhile. A partition therefore
// takes extra slots only when they are free, and does not flood the queue.
func (p *pipeline) awaitRoom(job Job) bool {
	if len(p.flights) < minAhead {
		return true
	}
	if !fitsAhead(len(p.flights)+1, p.bytes+job.Bytes) {
		return false
	}
	for _, f := range p.flights {
		if isClosed(f.admitted) {
			continue
		}
		select {
		case <-f.admitted:
		case <-p.flights[0].done:
			return false
		}
	}
	// Start no extra uploads while uploads are failing, because each failure leaves a reserved id in the metadata.
	return p.task.uploader.failures.Load() == 0
}

// add starts the upload of the next segment. waiting is how many segments need an upload id, including this one.
func (p *pipeline) add(job Job, waiting int) {
	p.flights, p.bytes = append(p.flights, p.launch(job, waiting)), p.bytes+job.Bytes
}

// repeatOldest restarts the oldest upload with job. It may be called only after p.oldest has returned.
func (p *pipeline) repeatOldest(job Job) {
	p.flights[0].lease.Release()
	p.flights[0] = p.launch(job, len(p.flights))
}

func (p *pipeline) launch(job Job, waiting int) *flight {
	f := &flight{job: job, admitted: make(chan struct{}), done: make(chan struct{})}
	t := p.task
	delay := newBackoff(rand.New(rand.NewPCG(t.random.Uint64(), t.random.Uint64())))
	p.running.Go(func() {
		defer close(f.done)
		f.uploaded, f.err = t.upload(p.ctx, p.log, job, waiting, delay, sync.OnceFunc(func() { close(f.admitted) }))
	})
	return f
}

// oldest waits for the oldest upload to finish, and returns its result.
func (p *pipeline) oldest() (uploaded, error) {
	f := p.flights[0]
	select {
	case <-f.done:
		return f.uploaded, f.err
	case <-p.ctx.Done():
		return uploaded{}, p.ctx.Err()
	}
}

// removeOldest removes the oldest upload from the pipeline. The caller must release its lease.
func (p *pipeline) removeOldest() {
	p.bytes -= p.flights[0].job.Bytes
	p.flights = p.flights[1:]
}

// waitsForCommits reports whether commits are the bottleneck: more than mediumAhead uploads are in the pipeline, and
// the oldest has already finished.
func (p *pipeline) waitsForCommits() bool {
	return len(p.flights) > mediumAhead && isClosed(p.flights[0].done)
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
