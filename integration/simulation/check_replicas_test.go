//go:build integration

package simulation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// wholeTimeout bounds the return of all replicas to the ISR. It covers the longest backoff of the product's retries.
const wholeTimeout = 3 * time.Minute

// replicasAgree waits until all replicas are in sync, and compares their logs with each other and with the bucket.
func replicasAgree(a *actor) {
	a.on(settling, func(a *actor) { a.awaitWhole() })
	a.on(checking, func(a *actor) { a.compareReplicas() })
}

// awaitWhole returns a sample in which no partition moves, and all replicas are in sync and have the same offsets.
func (a *actor) awaitWhole() (s *sample) {
	a.within(wholeTimeout, "all replicas are in sync", func() error {
		sleepAlone(time.Millisecond)
		if s = a.sample(); s == nil {
			return errors.New("no node serves")
		}
		for _, p := range s.partitions {
			leader, led := p.leader()
			if !led || p.Moving() || len(p.ISR) != len(p.Replicas) || len(p.replicas) != len(p.Replicas) {
				return fmt.Errorf("%v has the logs %v", p.placed, p.replicas)
			}
			if p.Tier != nil && p.Tier.Segments > 0 && leader.LogStart > p.Tier.End {
				return fmt.Errorf("the leader of %v lacks the records at the remote end: %v", p.placed, p.replicas)
			}
			for _, r := range p.replicas {
				if r.AwaitsEpochs() {
					return fmt.Errorf("%v waits for the leader epochs of %v", r, p.placed)
				}
				if p.Tier != nil && r.LogStart < min(p.Tier.Start, r.LocalStart) {
					return fmt.Errorf("%v has not followed the start of %v", r, p.placed)
				}
				sameStart := r.LogStart == leader.LogStart ||
					a.excuse("former-leader-retention", p.Tier == nil && r.LogStart > leader.LogStart)
				sameStable := r.LastStable == max(leader.LastStable, r.LogStart)
				if !sameStart || !sameStable || r.HighWatermark != leader.End || r.End != leader.End {
					return fmt.Errorf("%v has the logs %v; the last stable offset is %d on the leader and %d on %v", p.placed,
						p.replicas, leader.LastStable, r.LastStable, r.on)
				}
			}
		}
		return nil
	})
	return s
}

// compareReplicas does not retry a comparison: retention or compaction could remove the difference meanwhile.
func (a *actor) compareReplicas() {
	for _, p := range a.awaitWhole().partitions {
		if err := a.compareCopies(p); err != nil {
			a.failf("%v: %v", p.placed, err)
		}
	}
}

// earliestTime returns when a record was written at the earliest, if any clock may have given it its timestamp.
func (s *simulation) earliestTime(timestamp int64) time.Time {
	return time.UnixMilli(timestamp).Add(-s.clockSkew())
}

// mayDiffer returns a test for the keys of a partition that have lost a record since the newest one that a replica has.
// Some replicas may have removed a value for the lost one. Only the ledger knows which keys that were.
func (a *actor) mayDiffer(id kafka.TopicIDPartition) func(key string, newestMs int64) bool {
	return func(key string, newestMs int64) bool {
		written := a.earliestTime(newestMs)
		a.model.mu.Lock()
		defer a.model.mu.Unlock()
		h := a.model.historyByID[id]
		return a.excuse("lost-key", len(h.byKey[key]) == 0 && h.lost(anyOffset, written) || h.lostKey(key, written))
	}
}

func (a *actor) compareCopies(p sampled) error {
	leader, _ := p.leader()
	remote, err := a.readRemote(leader.process, p.id, 0)
	if err != nil {
		return err
	}
	compacted := a.hasHoles(p.id.ID)
	copies, served := []logCopy{remote}, []logCopy(nil)
	for _, r := range p.replicas {
		local, err := readLocal(r)
		if err != nil {
			return err
		}
		whole := local.behind(remote)
		copies, served = append(copies, local), append(served, whole)
		if whole.start != r.LogStart {
			return fmt.Errorf("%v serves only %v", r, whole)
		}
		err = errors.Join(expectEpochs(r, a.withKnownEpochs(p.placed, r, whole)),
			expectAborted(whole, local, r.LastStable, nil), a.expectProducers(p.id, r, whole))
		if err != nil {
			return err
		}
	}
	replaced := func(batch record.Batch, marker int64) bool {
		return a.excuse("lost-marker", a.hadLoss(p.id, func(l *loss) bool {
			return !l.fromBucket && l.covers(marker) && batch.LastOffset() < l.from
		}))
	}
	remote.aborted = remote.abortedWithin
	if err := expectAborted(served[0], remote, remote.end, replaced); err != nil {
		return err
	}
	if compacted {
		return errors.Join(sameRecords(copies), sameLatestValues(served, a.mayDiffer(p.id)))
	}
	return sameBatches(copies, a.mayResumeAt(p.placed))
}

// sameBatches checks that no copy has a gap that is not allowed, and that all have the same bytes where they overlap.
func sameBatches(copies []logCopy, mayResumeAt func(offset int64) bool) error {
	type found struct {
		batch record.Batch
		in    string
	}
	known := map[int64]found{} // by last offset
	for _, c := range copies {
		next := c.start
		for _, batch := range c.batches {
			if base := batch.BaseOffset(); base > next && !mayResumeAt(base) || next > c.start && base < next {
				return fmt.Errorf("%v continues after offset %d with %v", c, next, batch)
			}
			next = batch.NextOffset()
			if other, seen := known[batch.LastOffset()]; seen && !bytes.Equal(other.batch, batch) {
				return fmt.Errorf("%s has %v, and %v has %v", other.in, other.batch, c, batch)
			}
			known[batch.LastOffset()] = found{batch, c.where}
		}
		if next < c.end && !mayResumeAt(c.end) {
			return fmt.Errorf("%v has no batch after offset %d", c, next)
		}
	}
	return nil
}

// sameRecords checks that compacted copies have the same record wherever two of them have kept an offset.
func sameRecords(copies []logCopy) error {
	known := map[int64]storedRecord{}
	for _, c := range copies {
		records, err := c.records()
		if err != nil {
			return err
		}
		for _, r := range records {
			r.aborted = false // the marker may be outside this copy
			if other, seen := known[r.offset]; seen && other != r {
				return fmt.Errorf("%v has %v, and another copy has %v", c, r, other)
			}
			known[r.offset] = r
		}
	}
	return nil
}

// sameLatestValues checks that a read_committed consumer ends up with the same table, whichever replica it reads.
func sameLatestValues(served []logCopy, mayDiffer func(key string, newestMs int64) bool) error {
	var first map[string]storedRecord
	start := slices.MaxFunc(served, func(a, b logCopy) int { return cmp.Compare(a.start, b.start) }).start
	for i, c := range served {
		c.start = start
		records, err := c.records()
		if err != nil {
			return err
		}
		latest := map[string]storedRecord{}
		for _, r := range records {
			switch {
			case !r.keyed || r.control || r.aborted:
			case r.tombstone:
				delete(latest, r.key)
			default:
				latest[r.key] = r
			}
		}
		if i == 0 {
			first = latest
		}
		for _, key := range slices.Concat(slices.Sorted(maps.Keys(first)), slices.Sorted(maps.Keys(latest))) {
			if first[key] != latest[key] && !mayDiffer(key, max(first[key].timestamp, latest[key].timestamp)) {
				return fmt.Errorf("the latest record of key %q is %v on %v, and %v on %v", key, first[key], served[0],
					latest[key], c)
			}
		}
	}
	return nil
}

// withKnownEpochs omits the remote batches before the first one that a replica has of their epoch. It may have copied
// that part from the source of a link itself, after the source had compacted them away.
func (a *actor) withKnownEpochs(p placed, r seenReplica, served logCopy) logCopy {
	epochs, compacted := r.Epochs(), a.compactedAtSource(p)
	served.batches = slices.DeleteFunc(slices.Clone(served.batches), func(batch record.Batch) bool {
		return len(epochs) > 0 && batch.NextOffset() <= r.LocalStart && compacted(batch) &&
			a.excuse("link-compacted-epoch",
				batch.NextOffset() <= epochs[0].StartOffset || r.EpochAt(batch.BaseOffset()) < batch.LeaderEpoch())
	})
	return served
}

// expectEpochs compares a replica's leader epoch cache with the batches that it serves.
func expectEpochs(r seenReplica, served logCopy) error {
	for _, batch := range served.batches {
		if at := max(batch.BaseOffset(), served.start); r.EpochAt(at) != batch.LeaderEpoch() {
			return fmt.Errorf("%v has offset %d in epoch %d, but its epochs are %v", served, at, batch.LeaderEpoch(),
				r.Epochs())
		}
	}
	return nil
}

// expectAborted compares the index of aborted transactions of one copy, below an offset, with the markers in the log.
// If set, replaced reports whether a batch may have had another marker before.
func expectAborted(served, indexed logCopy, below int64, replaced func(batch record.Batch, marker int64) bool) error {
	outcomes := served.outcomes()
	for _, batch := range indexed.batches {
		if batch.Count() == 0 {
			continue // the log cleaner has removed its records from this copy, and their entry in the index
		}
		o, decided := outcomes[batch.BaseOffset()]
		listed := slices.ContainsFunc(indexed.aborted, func(t storage.AbortedTransaction) bool {
			return t.ProducerID == batch.ProducerID() && t.FirstOffset <= batch.LastOffset() &&
				batch.LastOffset() < t.LastOffset
		})
		if decided && batch.BaseOffset() < below && listed != o.aborted && (replaced == nil || !replaced(batch, o.marker)) {
			return fmt.Errorf("by its marker, aborted is %t for %v, but %v lists %v", o.aborted, batch, indexed, indexed.aborted)
		}
	}
	return nil
}

// expectProducers compares a replica's producer state with the last batch of each producer that cannot have expired.
func (a *actor) expectProducers(partition kafka.TopicIDPartition, r seenReplica, served logCopy) error {
	config, err := r.on.config()
	if err != nil {
		return err
	}
	last := map[int64]record.Batch{}
	for _, batch := range served.batches {
		if batch.HasProducerID() {
			last[batch.ProducerID()] = batch
		}
	}
	producers, written := r.Producers(), r.LastRecordsOfProducers()
	for _, id := range slices.Sorted(maps.Keys(last)) {
		batch := last[id]
		age := time.Since(time.UnixMilli(batch.MaxTimestamp())) + 2*a.clockSkew()
		at := slices.IndexFunc(producers, func(p storage.ProducerInfo) bool { return p.ProducerID == id })
		if at < 0 {
			if age < config.Log.ProducerIDExpiration {
				return fmt.Errorf("%v does not know the producer of %v", r, batch)
			}
			continue
		}
		p, data := producers[at], !batch.IsControl()
		newer := p.Epoch > batch.ProducerEpoch() ||
			p.Epoch == batch.ProducerEpoch() && data && p.LastSequence > batch.LastSequence()
		offset := written[id].LastDataOffset
		if offset < 0 { // the state is that of a marker with a new epoch, at some later offset
			offset = batch.NextOffset()
		}
		if newer && p.TxnStartOffset < 0 && offset > batch.LastOffset() &&
			a.excuse("compacted-before-loss", a.compactedBeforeLoss(partition, offset)) {
			continue
		}
		if p.Epoch != batch.ProducerEpoch() || data && batch.BaseSequence() >= 0 && p.LastSequence != batch.LastSequence() ||
			(p.TxnStartOffset >= 0) != (data && batch.IsTransactional()) {
			return fmt.Errorf("%v has the producer state %+v after %v", r, p, batch)
		}
	}
	return nil
}

// compactedBeforeLoss reports whether compaction may have removed the batch at an offset because its producer had a
// later batch or marker, which was then lost. The producer state of the uploaded records still has the removed batch.
func (s *simulation) compactedBeforeLoss(id kafka.TopicIDPartition, offset int64) bool {
	return s.observer.wasCompacted(id.ID) && s.hadLoss(id, func(l *loss) bool { return l.fromBucket && offset < l.from })
}
