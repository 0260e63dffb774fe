package archive

import (
	"context"
	"strings"
	"sync"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	// aheadBytes is the memory of FetchAhead, and aheadFiles the most files that it holds. With that many small objects, a
	// response that takes a second does not hold up the other requests.
	aheadBytes = 16 << 20
	aheadFiles = 2048
	// beginningBytes is how much of an object is fetched before it is opened. A reader at 200 MB/s takes as long for it as
	// the requests for the following blocks do.
	beginningBytes = 8 << 20
	// behindFiles is how many files before the last opened one are kept, because they may still be opened, or opened
	// again.
	behindFiles = 3
)

// fetcher is the state of FetchAhead. It has no goroutine of its own: whatever frees a part of its budget calls fill.
type fetcher struct {
	ctx       context.Context
	downloads sync.WaitGroup

	mu            sync.Mutex // guards the fields below, and those of the queue's entries
	queue         []queued
	first, next   int   // the entries before first are released, and those from next on are waiting
	held          int64 // bytes of the entries' downloads
	inFlight      int
	inFlightBytes int64 // includes the downloads that have been handed over or released
}

// queued is a file in the queue of a fetcher.
type queued struct {
	fetcher   *fetcher
	file      *File
	index     int
	started   bool
	downloads []*download
}

// FetchAhead downloads the beginnings of files in the background, in their order and within a fixed budget of memory
// and requests, so that their first reads need not wait. It ignores the files on the local disk. The caller opens the
// files in about this order, may skip some or open one twice, and calls stop at the end. A file that is opened
// meanwhile is expected to be read to its end.
func FetchAhead(ctx context.Context, files []*File) (stop func()) {
	a := &fetcher{}
	ctx, cancel := context.WithCancel(objectstore.WithFlow(ctx, a))
	a.ctx = ctx
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, f := range files {
		if f.bucket != nil && f.Size > 0 {
			a.queue = append(a.queue, queued{fetcher: a, file: f, index: len(a.queue)})
		}
	}
	for i := range a.queue {
		a.queue[i].file.queued.Store(&a.queue[i])
	}
	a.fill()
	return func() {
		cancel()
		a.mu.Lock()
		a.releaseBefore(len(a.queue))
		a.mu.Unlock()
		a.downloads.Wait()
	}
}

// fill starts the downloads that the budget allows. The caller holds mu.
func (a *fetcher) fill() {
	for ; a.next < min(len(a.queue), a.first+aheadFiles) && a.ctx.Err() == nil; a.next++ {
		q := &a.queue[a.next]
		if q.started {
			continue
		}
		if a.inFlight >= objectstore.MaxRequests ||
			max(a.held, a.inFlightBytes)+min(q.file.Size, beginningBytes) > aheadBytes {
			return
		}
		a.start(q)
	}
}

// start requests the beginning of a file, and the footer of a Parquet file. The caller holds mu.
func (a *fetcher) start(q *queued) {
	size := q.file.Size
	for start := int64(0); start < min(size, beginningBytes); start += blockBytes {
		q.downloads = append(q.downloads, newDownload(start, min(size, start+blockBytes)))
	}
	if size > beginningBytes && strings.HasSuffix(q.file.Name, ".parquet") {
		q.downloads = append(q.downloads, newDownload(max(beginningBytes, size-tailBytes), size))
	}
	q.started = true
	for _, d := range q.downloads {
		d.early = true
		bytes := d.end - d.start
		a.held, a.inFlight, a.inFlightBytes = a.held+bytes, a.inFlight+1, a.inFlightBytes+bytes
		a.downloads.Go(func() {
			d.run(a.ctx, q.file)
			a.mu.Lock()
			defer a.mu.Unlock()
			a.inFlight, a.inFlightBytes = a.inFlight-1, a.inFlightBytes-bytes
			a.fill()
		})
	}
}

// take returns the downloads of a file that is being opened, if there are any. q may be nil.
func (q *queued) take() []*download {
	if q == nil {
		return nil
	}
	a := q.fetcher
	a.mu.Lock()
	defer a.mu.Unlock()
	if q.index < a.first || a.ctx.Err() != nil {
		return nil
	}
	if !q.started {
		a.start(q)
	}
	downloads := q.downloads
	if len(downloads) > 1 { // only a small object is kept for being opened again
		a.release(q)
	}
	a.releaseBefore(q.index - behindFiles)
	a.fill()
	return downloads
}

// release gives up the downloads of an entry. The caller holds mu.
func (a *fetcher) release(q *queued) {
	for _, d := range q.downloads {
		a.held -= d.end - d.start
	}
	q.downloads = nil
}

// releaseBefore removes the entries before an index from the queue. The caller holds mu.
func (a *fetcher) releaseBefore(index int) {
	for ; a.first < index; a.first++ {
		q := &a.queue[a.first]
		a.release(q)
		q.file.queued.CompareAndSwap(q, nil)
	}
	a.next = max(a.next, a.first)
}
