//go:build integration

package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/metastore/image"
)

// ledger has the records of one partition that were sent, and those that are known to be committed.
type ledger struct {
	writes  map[content]*write
	byKey   map[string][]*write
	facts   []*fact           // ordered by offset
	former  map[int64][]*fact // by offset: those that were cut off or replaced
	largest int64             // no batch has more bytes for each of its records
}

// content identifies a record.
type content struct {
	key, value         string
	timestamp          int64
	tombstone, control bool
}

func contentOf(r *kgo.Record) content {
	return content{string(r.Key), string(r.Value), r.Timestamp.UnixMilli(), r.Value == nil, r.Attrs.IsControl()}
}

func (c content) sent() time.Time { return time.UnixMilli(c.timestamp) }

// size is that of a batch with only this record, rounded up.
func (c content) size() int64 { return int64(len(c.key) + len(c.value) + 100) }

func (c content) String() string {
	if c.control {
		return "a transaction marker"
	}
	if c.tombstone {
		return fmt.Sprintf("a tombstone of %q at %d", c.key, c.timestamp)
	}
	return fmt.Sprintf("%q=%q", c.key, strings.TrimRight(c.value, "."))
}

// write is a record that was sent.
type write struct {
	content
	origin
	highest  int64 // the highest offset at which it was committed; −1 if none is known
	rejected error // says that it was not appended
}

// origin is what a producer is promised about a write.
type origin struct {
	once        bool   // it is stored at most once
	producer    string // if set, the writes of this producer are stored in the order of their sequence numbers
	sequence    int
	transaction *transaction
}

// fact is a write that was acknowledged with acks=all or returned to a consumer.
type fact struct {
	*write
	offset int64
	how    string
	at     time.Time // it was committed at some time after this
	noted  time.Time // it was committed at some time before this
	bytes  int64     // its share of its batch; 0 if that is not known
}

func newLedger() ledger {
	return ledger{writes: map[content]*write{}, byKey: map[string][]*write{}, former: map[int64][]*fact{}}
}

// indexOf returns the position of the first fact at or above an offset.
func (l *ledger) indexOf(offset int64) int {
	at, _ := slices.BinarySearchFunc(l.facts, offset, func(f *fact, to int64) int { return cmp.Compare(f.offset, to) })
	return at
}

// factAt returns nil if nothing is known.
func (l *ledger) factAt(offset int64) *fact {
	if at := l.indexOf(offset); at < len(l.facts) && l.facts[at].offset == offset {
		return l.facts[at]
	}
	return nil
}

// factsIn returns the facts in [from, to). Nothing may loop over the offsets themselves, because of gaps.
func (l *ledger) factsIn(from, to int64) []*fact {
	return l.facts[l.indexOf(from):l.indexOf(max(from, to))]
}

// end returns the offset after the last fact.
func (l *ledger) end() int64 {
	if len(l.facts) == 0 {
		return 0
	}
	return l.facts[len(l.facts)-1].offset + 1
}

// reused reports whether an offset that a client has seen was given to another record. Markers do not count as one.
func (l *ledger) reused(offset int64) bool {
	now := l.factAt(offset)
	return now != nil && !now.control &&
		slices.ContainsFunc(l.former[offset], func(f *fact) bool { return f.write != now.write })
}

// forgetFrom removes the facts from an offset on. It needs the model's mutex.
func (l *ledger) forgetFrom(offset int64) {
	l.facts = l.facts[:l.indexOf(offset)]
	for _, w := range l.writes {
		if w.highest >= offset {
			w.highest = -1
		}
	}
}

// sizeAt is an upper bound of the bytes that an offset takes in the log. The offset of a lost record may have a larger
// one that no client has seen yet.
func (h *history) sizeAt(offset int64) int64 {
	if f := h.factAt(offset); f != nil && f.bytes > 0 && !h.lost(offset, f.at) {
		return f.bytes
	}
	return max(h.largest, content{}.size())
}

func (l *ledger) add(c content, from origin) *write {
	w := &write{content: c, origin: from, highest: -1}
	l.writes[c], l.largest = w, max(l.largest, c.size())
	if !c.control {
		l.byKey[c.key] = append(l.byKey[c.key], w)
	}
	return w
}

// modelKey starts the keys of newRecord. Other records need not be announced to the ledger.
const modelKey = "key/"

// newRecord returns a record that differs from all others, and tells the ledger that it is about to be sent. Most keys
// come again soon, and some late or never, so that compaction leaves old records between its gaps.
func (p *partition) newRecord(a *actor, from origin) (*kgo.Record, *write) {
	key := fmt.Sprint(modelKey, a.random.IntN(oneOf(a.random, 2, 2, 2, 2, 8, 8, 8, 100)))
	return p.newRecordOf(a, from, key, a.random.IntN(10) == 0)
}

// newRecordOf is newRecord for a given key, which starts with modelKey.
func (p *partition) newRecordOf(a *actor, from origin, key string, tombstone bool) (*kgo.Record, *write) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	number := len(p.writes)
	r := &kgo.Record{Topic: p.topic.name, Partition: p.number, Timestamp: time.Now(), Key: []byte(key)}
	if !tombstone {
		r.Value = fmt.Appendf(nil, "%s %d%s", a.name, number, strings.Repeat(".", p.topic.padding))
		if a.has("erasure") {
			r.Value = fmt.Appendf(nil, `{"by":%q,"owner":{"id":%q}}`, r.Value, key) // see ownerField
		}
	}
	for p.writes[contentOf(r)] != nil { // tombstones differ only in their timestamps
		r.Timestamp = r.Timestamp.Add(-time.Millisecond)
	}
	return r, p.add(contentOf(r), from)
}

// note adds a committed record to the ledger, and fails the run if that contradicts it.
func (p *partition) note(a *actor, record *kgo.Record, how string) {
	a.tracef("offset %d of %v is %s as %v", record.Offset, p, how, contentOf(record))
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	p.observe(a, record, &fact{how: how})
}

// observe completes a fact about a record, and compares it with the ledger.
func (h *history) observe(a *actor, record *kgo.Record, now *fact) *write {
	c, offset := contentOf(record), record.Offset
	w := h.writes[c]
	if w == nil && strings.HasPrefix(c.key, modelKey) {
		a.failf("offset %d of %v was %s as %v, which nobody has sent there", offset, h.name, now.how, c)
	} else if w == nil {
		w = h.add(c, origin{})
	}
	if w.rejected != nil {
		a.failf("offset %d of %v was %s as %v, which was rejected with %v", offset, h.name, now.how, c, w.rejected)
	}
	now.write, now.offset, now.noted = w, offset, time.Now()
	if now.at.IsZero() && !c.control {
		now.at = w.sent()
	}
	if first := w.highest; w.once && first >= 0 && first != offset &&
		!h.model.excuse("forgotten-producer", min(first, offset) < h.removable) {
		h.model.suspect(a, "lost-producer-state", func() bool { return h.lost(anyOffset, w.sent()) },
			"%v is at the offsets %d and %d of %v", c, first, offset, h.name)
	}
	w.highest = max(w.highest, offset)
	h.keep(a, now)
	return w
}

// keep stores a fact, unless its offset has a more recent one.
func (h *history) keep(a *actor, now *fact) {
	at := h.indexOf(now.offset)
	switch before := h.factAt(now.offset); {
	case before == nil:
		for _, gone := range h.former[now.offset] {
			h.judgeReuse(a, gone, now)
		}
		h.facts = slices.Insert(h.facts, at, now)
	case before.write == now.write:
		before.bytes = max(before.bytes, now.bytes)
		if now.at.After(before.at) {
			before.at = now.at
		}
		return
	default:
		h.judgeReuse(a, before, now)
		if now.at.After(before.at) {
			h.facts[at], now = now, before
		}
		h.former[now.offset] = append(h.former[now.offset], now)
	}
	if h.reused(now.offset) {
		a.reach(offsetReused, 1)
	}
}

// judgeReuse suspects two records at one offset. A marker may take a lost offset even where records may not.
func (h *history) judgeReuse(a *actor, before, now *fact) {
	if before.write == now.write {
		return
	}
	allowed := h.mayReuse
	if before.control || now.control {
		allowed = h.lost
	}
	h.model.suspect(a, "reused-offset",
		func() bool { return allowed(now.offset, before.at) || allowed(now.offset, now.at) },
		"offset %d of %v was %s as %v, and is now %s as %v", now.offset, h.name, before.how, before.write, now.how,
		now.write)
}

// contents is what a partition holds in a range of offsets, with control records.
type contents struct {
	start, end int64
	records    []*kgo.Record
	// The fields below may be zero.
	committedOnly bool            // read with read_committed
	undone        bool            // read after an undo, so records that were allowed to go must be there
	asked         time.Time       // before the leader was asked
	highWatermark int64           // in the last fetch response
	bytes         map[int64]int64 // by offset: the record's share of its batch
}

// judge fails the run if a range of a partition lacks or contradicts a record that it must have.
func (p *partition) judge(a *actor, c contents) {
	if c.end > c.start {
		a.tracef("read %d records in [%d, %d) of %v", len(c.records), c.start, c.end, p)
	}
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	next, last := c.start, map[string]*write{}
	for _, record := range c.records {
		if record.Offset < next {
			a.failf("offset %d of %v is read where %d is next", record.Offset, p, next)
		}
		p.judgeGap(a, c, next, record.Offset)
		next = record.Offset + 1
		w := p.observe(a, record, &fact{how: "read", at: c.asked, bytes: c.bytes[record.Offset]})
		if before := last[w.producer]; w.producer != "" && before != nil && before.sequence > w.sequence {
			p.model.suspect(a, "lost-producer-state", func() bool { return p.lost(anyOffset, w.sent()) },
				"offset %d of %v has %v, which was sent before %v at a lower offset", record.Offset, p, w, before)
		}
		last[w.producer] = w
		if c.committedOnly && w.transaction != nil {
			w.transaction.decide(a, true, fmt.Sprintf("offset %d of %v is visible", record.Offset, p))
		}
	}
	p.judgeGap(a, c, next, c.end)
}

func (h *history) judgeGap(a *actor, c contents, from, to int64) {
	if !c.undone {
		from = max(from, h.removable)
	}
	for _, f := range h.factsIn(from, to) {
		offset := f.offset
		if h.mayBeCompacted(offset) {
			continue
		}
		gone := func() bool { return h.lost(offset, f.at) || h.lost(offset, c.asked) }
		if f.transaction != nil && (c.committedOnly || h.wasCompactedSince(f.sent())) && !gone() {
			f.transaction.decide(a, false, fmt.Sprintf("offset %d of %v is not visible", offset, h.name))
			continue
		}
		h.model.suspect(a, "lost-record", gone,
			"offset %d of %v was %s as %v, and is missing from [%d, %d)", offset, h.name, f.how, f.write, c.start, c.end)
	}
}

// compare is judge for the whole log, as the current leader has it.
func (p *partition) compare(a *actor, c contents) {
	p.judgeLogStart(a, c.start, "for a reader")
	p.judge(a, c)
	p.judgeKeys(a, c)
	p.judgeEnd(a, c.end, c.asked)
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	if at := p.deletedAt; c.start < p.deletedUpTo && a.since(checking) &&
		!a.excuse("undone-deletion", at.Before(p.undeletedUntil)) {
		p.model.suspect(a, "lost-deletion", func() bool { return p.lost(anyOffset, at) },
			"the records of %v below %d were deleted, and it starts at %d", p, p.deletedUpTo, c.start)
	}
}

// judgeLogStart fails the run if a log start offset is higher than the settings allow.
func (p *partition) judgeLogStart(a *actor, start int64, where string) {
	p.model.mu.Lock()
	known := start <= p.removable
	p.model.mu.Unlock()
	if known {
		return
	}
	a.sampleReplicas()
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	p.judgeStart(a, start, where)
}

// judgeEnd fails the run if the current leader's high watermark is not above all that was committed before it was asked.
func (p *partition) judgeEnd(a *actor, end int64, asked time.Time) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	for _, f := range p.factsIn(end, anyOffset) {
		if asked.IsZero() || f.noted.Before(asked) {
			p.model.suspect(a, "lost-record", func() bool { return p.lost(f.offset, f.at) },
				"offset %d of %v was %s as %v, and the log ends at %d", f.offset, p, f.how, f.write, end)
		}
	}
}

// judgeKeys fails the run if compaction has removed the latest value of a key, or a tombstone and not an older value.
// The contents reach from the log start offset to the last stable offset, or further.
func (p *partition) judgeKeys(a *actor, c contents) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	if p.compacted.IsZero() ||
		a.excuse("slow-reader", !c.asked.IsZero() && time.Since(c.asked)+p.model.ahead+p.model.behind >= p.tombstones) {
		return
	}
	found, latest := map[string]int64{}, map[string]int64{}
	for _, record := range c.records {
		if w := p.writes[contentOf(record)]; w != nil && !w.control && (w.transaction == nil || w.transaction.mayCommit) {
			found[w.key] = record.Offset
		}
	}
	for _, f := range p.factsIn(max(c.start, p.removable), c.end) {
		if !f.control && (f.transaction == nil || f.transaction.committed != "") {
			latest[f.key] = f.offset
		}
	}
	for _, key := range slices.Sorted(maps.Keys(latest)) {
		offset := latest[key]
		f := p.factAt(offset)
		at, present := found[key]
		deleted := f.tombstone || slices.ContainsFunc(p.byKey[key], func(w *write) bool {
			return w.tombstone && p.mayFollow(w, offset)
		})
		if present && at >= offset || !present && (deleted || a.excuse("outdated-high-watermark", p.replacedAbove(c, key))) ||
			a.excuse("erased-key", p.mayLackKey(key, offset)) {
			continue
		}
		p.model.suspect(a, "lost-key", func() bool {
			return p.lostKey(key, f.sent()) || f.transaction != nil && f.transaction.excused()
		}, "the latest record of a key of %v was %s at offset %d as %v. [%d, %d) has the key: %t, at offset %d", p, f.how,
			offset, f.write, c.start, c.end, present, at)
	}
}

// replacedAbove reports whether a read has stopped at an outdated high watermark, above which a key may have a newer
// record. As in Kafka, a new or restarted leader responds to fetches before its high watermark has caught up, and
// compaction may have run further than that. Only ListOffsets must not go back then, which judgeEnd checks.
// Uploads wait for the last stable offset, so one below the remote end is outdated too.
func (h *history) replacedAbove(c contents, key string) bool {
	outdated := c.committedOnly && h.spec.Tier != nil && c.end < h.spec.Tier.End
	outdated = outdated || slices.ContainsFunc(h.factsIn(max(c.end, c.highWatermark), anyOffset), func(f *fact) bool {
		return f.noted.Before(c.asked) && !h.lost(f.offset, f.at)
	})
	return outdated && slices.ContainsFunc(h.byKey[key], func(w *write) bool { return h.mayFollow(w, c.end-1) })
}

func TestOnlyAnOutdatedHighWatermarkExplainsAMissingKey(t *testing.T) {
	noted := time.Unix(100, 0)
	h := &history{
		spec:   &image.Partition{Tier: &image.TierState{End: 2}},
		ledger: newLedger(),
	}
	for offset, key := range []string{"replaced", "single", "replaced"} {
		w := h.add(content{key: key, timestamp: int64(offset)}, origin{})
		w.highest, h.facts = int64(offset), append(h.facts, &fact{write: w, offset: int64(offset), noted: noted})
	}
	before, after := noted.Add(-time.Second), noted.Add(time.Second)
	for _, c := range []struct {
		name, key string
		read      contents
		explained bool
	}{
		{"the high watermark went back", "replaced", contents{end: 2, highWatermark: 2, asked: after}, true},
		{"the key has no newer record", "single", contents{end: 2, highWatermark: 2, asked: after}, false},
		{"the newer record was committed later", "replaced", contents{end: 2, highWatermark: 2, asked: before}, false},
		{"an open transaction ended the read", "replaced", contents{end: 2, highWatermark: 3, asked: after}, false},
		{"the read ended at the remote end", "replaced", contents{end: 2, highWatermark: 3, committedOnly: true}, false},
		{"the read ended below the remote end", "replaced", contents{end: 1, highWatermark: 3, committedOnly: true}, true},
	} {
		if got := h.replacedAbove(c.read, c.key); got != c.explained {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
