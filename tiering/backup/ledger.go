package backup

import (
	"iter"
	"maps"
	"slices"
	"sort"
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// Thresholds at which a leader must roll or snapshot a partition, so that its backup objects can be deleted.
const (
	// freeAfter is the age of a partition's oldest Span at which the partition is rolled, regardless of firn.tier.roll.ms.
	freeAfter = time.Hour
	// A partition whose oldest Span holds at least largeBytes is rolled after largeAfter, which bounds the work of a
	// restore.
	largeBytes = 64 << 20
	largeAfter = 5 * time.Minute
	// snapshotAfter is the age at which backed-up batches of __consumer_offsets are replaced by a snapshot. It bounds how
	// much a restore must replay.
	snapshotAfter = 10 * time.Minute
	// stalledAfter is how long a partition's segment uploads may stall before the backup stops copying it. Otherwise the
	// partition would prevent the deletion of every new backup object.
	stalledAfter = 2 * time.Hour
	// maxSpans bounds the spans of an entry. At the limit, the last span grows to cover further segments.
	maxSpans = 8
)

// ledger tracks the backed-up offsets and objects of each partition. It may be ahead of the newest restore point,
// because it includes the objects that failed rounds completed. It does no I/O.
type ledger struct {
	entries map[kafka.TopicIDPartition]*Entry
	objects []Object // sorted by round
}

func newLedger(from *Point) *ledger {
	l := &ledger{entries: map[kafka.TopicIDPartition]*Entry{}, objects: slices.Clone(from.Objects)}
	for _, e := range from.Entries {
		e.Spans = slices.Clone(e.Spans)
		if e.Problem == "" {
			e.At = from.At
		}
		l.entries[e.Partition] = &e
	}
	return l
}

// restart forgets the partition's backup objects, so that its backup starts again at offset.
func (e *Entry) restart(offset int64) {
	e.From, e.End, e.EndEpoch, e.Spans, e.Snapshot = offset, offset, kafka.NoLeaderEpoch, nil, Object{}
}

// follow updates the ledger to contain exactly the given partitions, and drops the spans whose records are now in
// remote segments or deleted. It need not wait for a metadata checkpoint, because a restore finds those segments by
// listing the bucket. It reports whether it added or dropped anything.
func (l *ledger) follow(partitions []assigned) (changed bool) {
	for _, p := range partitions {
		e := l.entries[p.ID]
		if e == nil {
			e = &Entry{Partition: p.ID, Kind: p.Kind, EndEpoch: kafka.NoLeaderEpoch}
			l.entries[p.ID], changed = e, true
		}
		e.LeaderEpoch = p.Epoch
		if p.Kind != Records {
			continue
		}
		for len(e.Spans) > 0 && e.Spans[0].End <= p.replaced(e) {
			e.From, e.Spans, changed = e.Spans[0].End, e.Spans[1:], true
		}
	}
	if len(l.entries) > len(partitions) {
		kept := make(map[kafka.TopicIDPartition]*Entry, len(partitions))
		for _, p := range partitions {
			kept[p.ID] = l.entries[p.ID]
		}
		l.entries, changed = kept, true
	}
	return changed
}

// replaced returns the offset below which an entry's batches are known to be in remote segments, or deleted. Segments
// of a later leader epoch may have other records at their offsets, which only the leader can tell.
func (p *assigned) replaced(e *Entry) int64 {
	if p.RemoteEpoch > e.EndEpoch {
		return p.RemovedBelow
	}
	return p.RemoteEnd
}

// closeGaps restarts the backup of partitions whose backup starts above the remote end, which happens when remote
// segments are discarded. partitions must come from metadata at least as new as the brokers used in the last round.
func (l *ledger) closeGaps(partitions []assigned) (changed bool) {
	for _, p := range partitions {
		if e := l.entries[p.ID]; p.Kind == Records && e.From > p.RemoteEnd {
			e.restart(0)
			changed = true
		}
	}
	return changed
}

// add records a broker's uploads in a round.
func (l *ledger) add(round uint64, elapsedMs int64, objects []Object, copies []progress) {
	l.objects = append(l.objects, objects...)
	for _, c := range copies {
		e := l.entries[c.Partition]
		if e == nil {
			continue
		}
		if c.Restarts {
			e.restart(c.From)
			e.Snapshot = c.Snapshot
		}
		if e.End != c.From { // the entry was restarted during the round because objects were missing
			continue
		}
		e.End, e.EndEpoch = c.End, c.EndEpoch
		if c.End == c.From {
			continue
		}
		n := len(e.Spans)
		if n == 0 || e.Kind == Records && e.Spans[n-1].End <= c.ActiveBase && n < maxSpans {
			e.Spans, n = append(e.Spans, Span{First: round, SinceMs: elapsedMs}), n+1
		}
		last := &e.Spans[n-1]
		last.Last, last.End, last.Bytes = round, c.End, last.Bytes+c.Bytes
	}
}

// lose restarts the backup of each partition that depends on a missing object.
func (l *ledger) lose(isMissing func(prefix string, o Object) bool) {
	var rounds []uint64
	for _, o := range l.objects {
		if isMissing(recordsPrefix, o) {
			rounds = append(rounds, o.Round)
		}
	}
	for _, e := range l.entries {
		if slices.ContainsFunc(rounds, e.uses) || e.Snapshot != (Object{}) && isMissing(snapshotsPrefix, e.Snapshot) {
			e.restart(0)
		}
	}
	l.objects = usedBy(l.objects, maps.Values(l.entries))
}

// lastRoundBefore returns the last round that wrote an object before the given metadata log index, or 0.
func (l *ledger) lastRoundBefore(index uint64) (round uint64) {
	for _, o := range l.objects {
		if o.Index < index {
			round = o.Round
		}
	}
	return round
}

// freeBelow returns the offset up to which the leader must roll or snapshot the partition so that old backup objects
// can be deleted, or 0 if that is not due. erasedRound is the last round whose objects an erasure needs deleted.
func (e *Entry) freeBelow(elapsedMs int64, erasedRound uint64) int64 {
	if len(e.Spans) == 0 {
		return 0
	}
	first := e.Spans[0]
	age := time.Duration(elapsedMs-first.SinceMs) * time.Millisecond
	if age >= freeAfter || age >= largeAfter && first.Bytes >= largeBytes || e.Kind == Offsets && age >= snapshotAfter ||
		first.First <= erasedRound {
		return first.End
	}
	return 0
}

func (e *Entry) isStalled(elapsedMs int64) bool {
	return e.Kind == Records && len(e.Spans) > 0 && elapsedMs-e.Spans[0].SinceMs >= stalledAfter.Milliseconds()
}

// point drops unused objects from the ledger, and returns a Point with copies of the ledger's entries and objects.
func (l *ledger) point() *Point {
	l.objects = usedBy(l.objects, maps.Values(l.entries))
	p := &Point{Objects: slices.Clone(l.objects), Entries: make([]Entry, 0, len(l.entries))}
	for _, e := range l.entries {
		entry := *e
		entry.Spans = slices.Clone(e.Spans)
		if e.Problem == "" {
			entry.At = 0
		}
		p.Entries = append(p.Entries, entry)
	}
	slices.SortFunc(p.Entries, func(a, b Entry) int { return comparePartitions(a.Partition, b.Partition) })
	return p
}

// usedBy returns the objects whose round is in a span of the given entries.
func usedBy(objects []Object, entries iter.Seq[*Entry]) (used []Object) {
	firstFrom := func(round uint64) int {
		return sort.Search(len(objects), func(i int) bool { return objects[i].Round >= round })
	}
	changes := make([]int, len(objects)+1)
	for e := range entries {
		for _, span := range e.Spans {
			changes[firstFrom(span.First)]++
			changes[firstFrom(span.Last+1)]--
		}
	}
	users := 0
	for i, o := range objects {
		if users += changes[i]; users > 0 {
			used = append(used, o)
		}
	}
	return used
}
