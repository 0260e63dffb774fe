package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/broker/purgatory"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// flushWait limits how long a fetch with no max wait still waits for a flush, so that it sees earlier appends. A
// flush normally takes milliseconds, and a slower disk must not stall the client's poll loop.
const flushWait = time.Second

// FetchParams are the parameters of a Fetch request.
type FetchParams struct {
	// Session, if set, determines the partitions to fetch.
	Session   *Session
	MaxWait   time.Duration
	MinBytes  int
	MaxBytes  int
	Isolation Isolation
	// Follower identifies the follower that sent the request. It is nil for a consumer.
	Follower *Follower
	// Rack is the consumer's client.rack, and Listener the name of the listener that it connected to.
	Rack, Listener string
	// NoRecords completes the fetch immediately, with offsets but no records, because the client has exceeded its quota.
	NoRecords bool

	tally *storage.Tally // if set, records are counted instead of read
}

// Follower is the broker that a fetch comes from.
type Follower struct {
	ID    kafka.BrokerID
	Epoch int64 // the broker epoch; −1 if the request has none
}

// Fetch is a delayed fetch. It completes when MinBytes are available, when the client must learn of a change, or at its
// deadline. While it waits, it only counts bytes. Results then reads, to fill the response as far as possible.
//
// A cold read is one that needs the disk or the object store. Once the records in memory reach MinBytes, the fetch does
// not wait for its cold reads: their partitions return no records, and the reads continue in the background to fill the
// caches. Remote records that are already cached are included in the response.
type Fetch struct {
	manager    *Manager
	params     FetchParams
	partitions []FetchPartition // with a session, only the partitions that may have changed
	// flush holds the log end offsets at the time when a fetch with no max wait arrived. The fetch completes when they are
	// committed.
	flush   []CommitItem
	done    chan struct{} // nil if the fetch completed immediately, in which case results is final
	results []FetchResult
	// looked is true if the partitions were just read, so that the next TryComplete can skip them. The next field,
	// "nothing", is true if the last call of look found no records, so that results can be returned without reading again.
	looked  bool
	nothing bool
	noted   bool // the follower's fetch offsets have been recorded
	// beganCold is set if the first read found records that must be loaded from the disk or the bucket.
	beganCold bool
	// deadline is when the wait ends. Records that arrive at that moment are left to the next fetch, because checking
	// thousands of partitions again at expiry would dominate the cost of polling them.
	deadline time.Time
	hurried  atomic.Bool
	// tallies holds each partition's running byte count while the fetch waits for MinBytes. tally is the working copy for
	// the partition that is being counted.
	tallies map[tallyKey]storage.Tally
	tally   storage.Tally
	counts  []partitionCount // the bytes that fallsShort last counted in each element of partitions

	mu        sync.Mutex // guards the fields below, and the values of cold
	cold      map[*Partition]*pendingRead
	gathering gathering
}

// tallyKey identifies one of a fetch's tallies. It includes the offset, because a request may list a partition twice.
type tallyKey struct {
	partition *Partition
	offset    int64
}

// pendingRead is the state of one partition's read from the object store or the disk.
type pendingRead struct {
	upTo   int64 // the offset below which the read was allowed to return records
	result storage.RemoteReadResult
	err    error
	done   bool
	remote bool
	room   int // the response bytes reserved for a remote read in progress
}

// Fetch starts a fetch. ctx belongs to the connection, and remote reads are abandoned when it ends. The fetch owns both
// slices until Results or Cancel. scratch is a buffer for the results, and may be reused from an earlier fetch. With a
// session, partitions is also only a buffer.
func (m *Manager) Fetch(ctx context.Context, params FetchParams, partitions []FetchPartition,
	scratch []FetchResult,
) *Fetch {
	if params.MinBytes <= 0 {
		params.MinBytes, params.MaxWait = 1, 0 // MinBytes of 0 means to respond without waiting
	}
	if params.Follower != nil {
		m.fetches.of(params.Follower.ID).Add(1)
	}
	f := &Fetch{manager: m, params: params, partitions: partitions, results: scratch[:0]}
	if params.Session != nil {
		params.Session.waiting.Add(1)
		params.Session.follower.Store(params.Follower != nil)
	}
	cold := f.look(f.read)
	wait := params.MaxWait
	f.beganCold = len(cold) > 0
	if len(cold) > 0 {
		cold, wait = m.withinRemoteLimit(cold, max(wait, m.options.RemoteFetchMaxWait()))
	}
	responded := params.NoRecords || complete(f.results, params.MinBytes) || f.hasNews()
	if !responded && wait <= 0 && params.Follower == nil {
		f.flush = f.unseen()
		if len(f.flush) > 0 {
			wait = flushWait
		}
	}
	if f.startColdReads(ctx, cold, responded || wait <= 0) {
		for _, read := range f.abandonCold() {
			read.release()
		}
		f.over()
		return f
	}
	releaseAll(f.results)
	f.done = make(chan struct{})
	f.looked, f.deadline = true, time.Now().Add(wait)
	f.nothing = f.nothing && len(f.flush) == 0 // the flush will make records visible
	f.watch(wait)
	return f
}

func (f *Fetch) watch(wait time.Duration) {
	for i := range f.partitions {
		p := f.partitions[i].Partition
		if p != nil && p.log != nil && p.groupCommit() && f.params.Follower == nil {
			p.log.RequestFlush() // a waiting consumer sees records only after their flush
		}
	}
	if f.params.Session != nil {
		f.manager.sessions.Watch(f, wait, f.params.Session)
		return
	}
	keys := make([]*Partition, 0, len(f.partitions))
	for i := range f.partitions {
		if p := f.partitions[i].Partition; p != nil {
			keys = append(keys, p)
		}
	}
	f.waiters().Watch(f, wait, keys...)
}

// check rechecks the fetch after an event in one of its partitions.
func (f *Fetch) check(p *Partition) {
	if f.params.Session != nil {
		f.manager.sessions.Check(f.params.Session)
		return
	}
	f.waiters().Check(p)
}

// waiters returns the purgatory for a fetch without a session.
func (f *Fetch) waiters() *purgatory.Purgatory[*Partition] {
	if f.params.Follower != nil {
		return f.manager.copying
	}
	return f.manager.waiters
}

// over removes the fetch from its session's count of waiting fetches.
func (f *Fetch) over() {
	if f.params.Session != nil {
		f.params.Session.waiting.Add(-1)
	}
}

// Done returns a channel that is closed when the fetch completes, or nil if it completed immediately.
func (f *Fetch) Done() <-chan struct{} { return f.done }

// Hurry completes a waiting fetch immediately, even if it has fewer than MinBytes. The fetch must have a session. Hurry
// may be called at any time.
func (f *Fetch) Hurry() {
	f.hurried.Store(true)
	f.manager.sessions.Check(f.params.Session)
}

// Partitions returns the partitions that correspond to the results. Call it after Results.
func (f *Fetch) Partitions() []FetchPartition { return f.partitions }

// Results returns one result for each element of Partitions. Call it once, after the fetch has completed. The caller
// must release every result.
func (f *Fetch) Results() []FetchResult {
	defer f.chargeCopies()
	if f.done == nil {
		return f.results
	}
	// Read again, because counting yields no records or epoch start offsets, and skips records that are being loaded.
	// A follower's session may also have new high watermarks.
	if !f.nothing || f.beganCold || f.params.Follower != nil && f.params.Session != nil {
		f.look(f.read)
	}
	f.addCold(f.results)
	return f.results
}

// Cancel releases the resources of a fetch whose Results will not be called.
func (f *Fetch) Cancel() {
	if f.done == nil {
		releaseAll(f.results)
	}
	for _, read := range f.abandonCold() {
		read.release()
	}
}

// look calls visit (read or count) for each partition within the size limit, and stores the results. It returns the
// reads that need the disk or the bucket.
func (f *Fetch) look(visit func(*FetchPartition, int, bool) (FetchResult, *coldRead)) (cold []coldRead) {
	if session := f.params.Session; session != nil {
		before := f.partitions
		f.partitions = session.pending(before[:0])
		clear(before[min(len(f.partitions), len(before)):]) // drop references to partitions removed meanwhile
		clear(f.results[min(len(f.partitions), len(f.results)):])
	}
	f.results = f.results[:0]
	f.nothing = false
	remote := f.remoteBytes()
	left, empty := f.params.MaxBytes-remote, remote == 0
	for i := range f.partitions {
		result, read := visit(&f.partitions[i], max(left, 0), empty)
		if read != nil {
			cold = append(cold, *read)
		}
		if size := result.Size(); size > 0 {
			left -= size
			empty = false
		}
		f.results = append(f.results, result)
	}
	f.nothing = empty && len(cold) == 0
	f.noted = true
	return cold
}

// read reads one partition. For a follower's new fetch it first records the fetch offset, so that the response has
// the resulting high watermark.
func (f *Fetch) read(wanted *FetchPartition, maxBytes int, atLeastOne bool) (FetchResult, *coldRead) {
	if f.params.Follower != nil && wanted.LocalStart.Reported && wanted.Err == nil {
		if err := wanted.Partition.checkLocalStart(f.params.Follower.ID, wanted); err != nil {
			return failed(err), nil
		}
	}
	if f.params.Follower != nil && !f.noted && wanted.Err == nil {
		if wanted.Partition.Linked() {
			if result, ahead := wanted.Partition.followerAhead(wanted); ahead {
				return result, nil
			}
		}
		if err := wanted.Partition.noteFetch(f.params.Follower, wanted); err != nil {
			return failed(err), nil
		}
	}
	if f.params.Rack != "" && f.params.Follower == nil && wanted.Err == nil {
		return f.manager.readByRack(wanted, &f.params, maxBytes, atLeastOne)
	}
	return f.manager.read(wanted, &f.params, maxBytes, atLeastOne)
}

// count is like read, but finds only the size of the records. It runs for every append while the fetch waits.
func (f *Fetch) count(wanted *FetchPartition, maxBytes int, atLeastOne bool) (FetchResult, *coldRead) {
	if f.beganCold && f.awaitsDisk(wanted.Partition) {
		maxBytes, atLeastOne = 0, false // a response could not include these records yet
	}
	key := tallyKey{wanted.Partition, wanted.Offset}
	before := f.tallies[key]
	f.tally, f.params.tally = before, &f.tally
	result, cold := f.read(wanted, maxBytes, atLeastOne)
	f.params.tally = nil
	if f.tally != before && cold == nil && f.params.MinBytes > 1 {
		if f.tallies == nil {
			f.tallies = map[tallyKey]storage.Tally{}
		}
		f.tallies[key] = f.tally
	}
	return result, cold
}

// awaitsDisk reports whether a partition's records are being loaded into the page cache for this fetch.
func (f *Fetch) awaitsDisk(p *Partition) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	read := f.cold[p]
	return read != nil && !read.remote && !read.done
}

// complete reports whether the results are enough to respond now.
func complete(results []FetchResult, minBytes int) bool {
	size := 0
	for i := range results {
		if results[i].Err != nil || results[i].Diverging != nil || results[i].Referral == ToRack {
			return true
		}
		size += results[i].Size()
	}
	return size >= minBytes
}

func releaseAll(results []FetchResult) {
	for i := range results {
		results[i].Release()
	}
}

// TryComplete implements purgatory.Operation.
func (f *Fetch) TryComplete() bool {
	if !f.satisfied() {
		return false
	}
	f.Expire()
	return true
}

// Expire implements purgatory.Operation.
func (f *Fetch) Expire() {
	f.over()
	close(f.done)
}

func (f *Fetch) satisfied() bool {
	if f.manager.draining.Load() || f.hurried.Load() {
		return true
	}
	if len(f.flush) > 0 {
		return settled(f.flush)
	}
	if f.looked {
		f.looked = false // Watch tries again after registering, so no change is missed
		return false
	}
	if f.nothing && !time.Now().Before(f.deadline) || f.fallsShort() {
		return false
	}
	cold := f.look(f.count)
	return (complete(f.results, f.params.MinBytes) || f.hasNews() || f.coldArrived(cold) || f.sourceAdvanced(cold)) &&
		f.closeRoom()
}

// unseen returns a CommitItem for each partition with appended records that the fetch could not read because they
// awaited only a local flush. It compares with the high watermarks in f.results, not the current ones: records flushed
// since the read must be returned too, because the client may know that they exist.
func (f *Fetch) unseen() []CommitItem {
	var items []CommitItem
	for i := range f.partitions {
		p := f.partitions[i].Partition
		if p == nil || p.log == nil || f.partitions[i].Err != nil || !p.commitsAlone() {
			continue
		}
		if end := p.log.EndOffset(); end > f.results[i].HighWatermark && f.partitions[i].Offset < end {
			items = append(items, p.Await(end))
		}
	}
	return items
}
