package replica

import (
	"context"
	"time"

	"github.com/firnlog/firn/broker/storage"
)

// gatherPerRead is the extra time that a fetch waits for each outstanding remote read, once its first remote read has
// returned records. Each fetch does work for all its partitions, so responding after every single read would be
// expensive. The value is about a fifth of a busy object store's time per read, so that reads are still in progress
// when the next fetch arrives.
const gatherPerRead = 100 * time.Microsecond

// maxGather limits how long a fetch waits for more remote reads after the first has returned records, because those
// reads may need the memory that this response holds.
const maxGather = 100 * time.Millisecond

// gathering is the state of a fetch's remote reads.
type gathering struct {
	queued      []coldRead // reads that have not started yet
	outstanding int        // number of reads queued or in progress
	bytes       int        // the total size of the records from completed reads
	expected    int        // response bytes reserved for reads in progress
	used        int        // response bytes in use, including local records
	closed      bool       // the response accepts no more remote records
	endPoll     func()
	first       time.Time   // when the first read ended with records or an error
	timer       *time.Timer // ends the wait for the remaining reads
	over        bool        // the fetch no longer waits for the remaining reads
}

// startColdReads starts a concurrent disk or object store read for each partition in cold. enough means that the fetch
// need not wait for more records. The result is true if the fetch can respond at once: enough is set, and no cached
// remote records are about to be added to the response.
func (f *Fetch) startColdReads(ctx context.Context, cold []coldRead, enough bool) (respond bool) {
	if len(cold) == 0 {
		return enough
	}
	f.cold = make(map[*Partition]*pendingRead, len(cold))
	var local []coldRead
	remote := cold[:0]
	for _, read := range cold {
		if _, twice := f.cold[read.partition]; twice { // a partition that the request repeats is read once
			continue
		}
		f.cold[read.partition] = &pendingRead{upTo: read.request.UpTo, remote: !read.local}
		if read.local {
			local = append(local, read)
		} else {
			remote = append(remote, read)
		}
	}
	if len(remote) > 0 {
		remote = f.reserveRoom(ctx, remote)
	}
	respond = enough && f.closeRoom()
	f.gathering.outstanding, f.gathering.over = len(remote), f.gathering.over || enough
	for _, read := range local {
		f.manager.cold.start(ctx, read, func(result storage.RemoteReadResult, err error) {
			f.coldDone(read.partition, read.request.UpTo, result, err)
		})
	}
	for _, read := range remote {
		if !f.manager.startRemoteRead(ctx, f, read) {
			f.mu.Lock()
			f.setRoom(f.cold[read.partition], 0)
			f.gathering.queued = append(f.gathering.queued, read)
			f.mu.Unlock()
		}
	}
	f.startQueued(ctx) // other reads may have ended meanwhile, and freed capacity
	return respond
}

// startQueued starts the fetch's queued remote reads, until it reaches a limit on concurrent reads.
func (f *Fetch) startQueued(ctx context.Context) {
	for {
		f.mu.Lock()
		if f.cold == nil || len(f.gathering.queued) == 0 {
			f.mu.Unlock()
			return
		}
		read := f.gathering.queued[0]
		f.gathering.queued = f.gathering.queued[1:]
		f.mu.Unlock()
		if !f.manager.startRemoteRead(ctx, f, read) {
			f.mu.Lock()
			f.gathering.queued = append(f.gathering.queued, read)
			f.mu.Unlock()
			return
		}
	}
}

// waitsForCold reports whether the fetch still accepts the results of its disk and remote reads.
func (f *Fetch) waitsForCold() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.cold != nil
}

// coldDone stores the result of a read, or drops it if the response is already sent; the next fetch then finds the
// records cached. upTo is the read request's UpTo.
func (f *Fetch) coldDone(p *Partition, upTo int64, result storage.RemoteReadResult, err error) {
	f.mu.Lock()
	read, wanted := f.cold[p]
	if !wanted {
		f.mu.Unlock()
		read = &pendingRead{result: result, err: err, done: true}
		read.release()
		return
	}
	read.upTo, read.result, read.err, read.done = upTo, result, err, true
	look := !read.remote || f.gather(p, read)
	f.mu.Unlock()
	if look {
		f.check(p)
	}
}

// gather accounts for a finished remote read, and adjusts how long the fetch waits for the remaining ones. It reports
// whether the fetch should be rechecked now. f.mu must be held.
func (f *Fetch) gather(p *Partition, read *pendingRead) bool {
	g := &f.gathering
	g.outstanding--
	wasLast := read.room > 0 && read.room == g.expected
	f.setRoom(read, 0)
	g.bytes, g.used = g.bytes+read.result.Size(), g.used+read.result.Size()
	if g.first.IsZero() {
		if read.err == nil && read.result.Size() == 0 {
			return true
		}
		g.first = time.Now()
	}
	left := time.Until(g.first.Add(min(time.Duration(g.outstanding)*gatherPerRead, maxGather)))
	switch {
	case g.over:
	case left <= 0 || g.bytes >= f.params.MaxBytes:
		g.over = true
		return true
	case g.timer != nil:
		g.timer.Reset(left)
	default:
		g.timer = time.AfterFunc(left, func() {
			f.mu.Lock()
			g.over = true
			f.mu.Unlock()
			f.check(p)
		})
	}
	return wasLast
}

// release releases the result of a completed read.
func (r *pendingRead) release() {
	if r.done && r.err == nil {
		Hold(r.result.Release).Release()
	}
}

// abandonCold stops waiting for the reads in progress, and returns all reads with their results so far.
func (f *Fetch) abandonCold() map[*Partition]*pendingRead {
	f.mu.Lock()
	cold, endPoll := f.cold, f.gathering.endPoll
	f.cold, f.gathering.queued, f.gathering.endPoll = nil, nil, nil
	if f.gathering.timer != nil {
		f.gathering.timer.Stop()
	}
	f.mu.Unlock()
	if endPoll != nil {
		endPoll()
	}
	return cold
}

// coldArrived reports whether enough disk and remote reads have completed to respond. The rest is left to the next
// fetch, so that a consumer that lags on many partitions does not wait for the slowest. cold lists the reads that the
// partitions would need now. A read that returned nothing, as in a compaction gap, completes the fetch only once more
// offsets of its partition have become readable.
func (f *Fetch) coldArrived(cold []coldRead) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.gathering.over {
		return true
	}
	for _, read := range f.cold {
		if read.done && !read.remote && (read.err != nil || read.result.Size() > 0) {
			return true
		}
	}
	for _, now := range cold {
		read, ok := f.cold[now.partition]
		if ok && read.done && read.result.Size() == 0 && now.request.UpTo > read.upTo {
			return true
		}
	}
	return false
}

// addCold adds the completed cold reads to the results within the size limits, and releases the rest.
func (f *Fetch) addCold(results []FetchResult) {
	cold := f.abandonCold()
	left, claimed := f.params.MaxBytes, f.remoteBytes()
	empty := true
	for i := range results {
		left -= results[i].Size()
		empty = empty && results[i].Size() == 0
	}
	for i := range results {
		read, ok := cold[f.partitions[i].Partition]
		if !ok || !read.done {
			continue
		}
		delete(cold, f.partitions[i].Partition)
		size := read.result.Size()
		fits := size <= left-claimed || empty && claimed == 0
		if read.remote {
			fits, claimed = size <= left || empty, claimed-size
		}
		switch {
		case results[i].Size() > 0 || results[i].Err != nil || results[i].Referral != NoReferral || !fits:
			read.release() // the partition already has a result, or the records do not fit
		case read.err != nil:
			results[i] = failed(read.err)
		default:
			results[i].Data, results[i].Region = read.result.Data, read.result.Region
			results[i].Hold, results[i].Aborted = read.result.Release, read.result.Aborted
			results[i].Heavy = f.manager.options.Heavy
			if read.remote {
				f.manager.traffic.Remote.Charge(size)
			}
			left -= size
			empty = empty && size == 0
		}
	}
	for _, read := range cold { // release the reads of partitions that have left the session
		read.release()
	}
}
