package replica

import (
	"context"
	"slices"

	"github.com/firnlog/firn/broker/storage"
)

// reserveRoom tells the remote log which partitions the fetch requests, and reserves response bytes for the remote
// records that are already cached, in request order. It returns the reads to start, omitting those whose records are
// cached but do not fit. No read has started yet, so f.mu need not be held.
func (f *Fetch) reserveRoom(ctx context.Context, remote []coldRead) []coldRead {
	polls := make([]storage.RemotePoll, len(remote))
	for i, read := range remote {
		polls[i] = storage.RemotePoll{
			Partition: read.partition.id, Offset: read.request.Offset, MaxBytes: read.request.MaxBytes,
		}
	}
	g := &f.gathering
	g.endPoll = f.manager.options.Remote.Poll(ctx, polls)
	for i, next := 0, 0; i < len(f.partitions); i++ {
		g.used += f.results[i].Size()
		if next == len(remote) || remote[next].partition != f.partitions[i].Partition {
			continue
		}
		read, bytes := &remote[next], polls[next].ReadyBytes
		read.ready, next = bytes > 0, next+1
		if read.ready && !f.setRoom(f.cold[read.partition], bytes) {
			delete(f.cold, read.partition)
		}
	}
	return slices.DeleteFunc(remote, func(read coldRead) bool { return f.cold[read.partition] == nil })
}

// setRoom changes the number of response bytes reserved for a remote read in progress. If they do not fit, it clears
// the reservation and returns false. The first batch of a response always fits (KIP-74). f.mu must be held once reads
// have started.
func (f *Fetch) setRoom(read *pendingRead, bytes int) (fits bool) {
	g := &f.gathering
	others := g.used - read.room
	if fits = bytes <= read.room || others == 0 || others+bytes <= f.params.MaxBytes; !fits {
		bytes, g.over = 0, true
	}
	g.used, g.expected, read.room = others+bytes, g.expected-read.room+bytes, bytes
	return fits
}

// claim tries to reserve bytes in the response for the remote read of p, as storage.RemoteReadRequest.Claim describes.
// look is true if the caller must recheck the fetch, which may now be complete.
func (f *Fetch) claim(p *Partition, bytes int) (granted, look bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	read := f.cold[p]
	if read == nil || f.gathering.closed {
		return false, false
	}
	had := read.room > 0
	return f.setRoom(read, bytes), had && f.gathering.expected == 0
}

// closeRoom stops further remote records from being added to the response, and returns true. While a read with reserved
// bytes is in progress, it returns false instead, because the remote log would count that read's records as delivered.
func (f *Fetch) closeRoom() bool {
	if !f.beganCold {
		return true
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gathering.closed = f.gathering.expected == 0
	return f.gathering.closed
}

// remoteBytes returns the total size of the records from this fetch's completed remote reads.
func (f *Fetch) remoteBytes() int {
	if !f.beganCold {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gathering.bytes
}
