//go:build integration

package simulation

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/table/export"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/table/rewrite"
)

// check brings a table up to date, and compares it with the ledgers and with what consumers read.
func (l *lake) check(a *actor) {
	client := a.client()
	defer client.Close()
	var logs []contents
	for _, p := range l.partitions() {
		logs = append(logs, a.readCommitted(p))
	}
	var result export.Result
	a.within(2*time.Minute, "an export succeeds", func() (err error) {
		result, err = l.export(a, client, false)
		return err
	})
	if len(l.unfinished()) > 0 { // the table is up to date, so this erasure meets all their rows
		a.within(2*time.Minute, "the repeated erasure succeeds", func() error { return l.repeatErasures(a, client) })
	}
	read := l.rows
	if l.plain {
		read = l.plainRows
	}
	rows := read(a)
	a.sampleReplicas()
	for i, p := range l.partitions() {
		for _, waiting := range result.Waiting {
			if waiting.Partition != p.number {
				continue
			}
			if start := a.read(p).start; waiting.From >= start {
				a.failf("the table waits at %v, but %v starts at offset %d", waiting, p, start)
			}
			logs[i].end = min(logs[i].end, waiting.From)
		}
		l.judge(a, p, rows[p.number], logs[i])
	}
}

// rows returns the rows of the main branch as records, by partition.
func (l *lake) rows(a *actor) map[int32][]*kgo.Record {
	table, err := l.catalog(l.bucket).Load(a.ended)
	a.must("load the table", err)
	files, err := table.Files(a.ended, table.Current())
	a.must("list the table's files", err)
	all, deletes := map[int32][]*kgo.Record{}, iceberg.DeletesOf(files)
	for _, file := range files {
		if file.Content != iceberg.Data {
			continue
		}
		key, _ := table.Storage.Key(file.Path)
		data, err := table.Storage.Read(a.ended, key)
		a.must("read "+key, err)
		deleted, err := rewrite.Deleted(a.ended, table.Storage, &file, deletes[file.Path])
		a.must("read the deletes of "+key, err)
		addRows(a, all, key, data, deleted.Has)
	}
	return all
}

// addRows adds the rows of a Parquet file, except those at deleted positions.
func addRows(a *actor, all map[int32][]*kgo.Record, key string, data []byte, deleted func(position int64) bool) {
	rows, err := parquet.Read[struct {
		Key       []byte    `parquet:"key,optional"`
		Value     []byte    `parquet:"value,optional"`
		Partition int32     `parquet:"partition"`
		Offset    int64     `parquet:"offset"`
		Time      time.Time `parquet:"timestamp,timestamp(microsecond)"`
	}](bytes.NewReader(data), int64(len(data)))
	a.must("decode "+key, err)
	for i, row := range rows {
		if !deleted(int64(i)) {
			all[row.Partition] = append(all[row.Partition], &kgo.Record{
				Key: row.Key, Value: append([]byte(nil), row.Value...), Offset: row.Offset, Timestamp: row.Time,
			})
		}
	}
}

// judgeRows requires that each row is a committed record, and is there once. A range that was lost may be exported
// again. It returns the rows, and the offset of each key. It needs the model's mutex.
func (l *lake) judgeRows(a *actor, p *partition, rows []*kgo.Record) (exported map[queued]bool, keys map[string]int64) {
	exported, keys = map[queued]bool{}, map[string]int64{}
	for _, row := range rows {
		w := p.observe(a, row, &fact{how: "exported"})
		if w.transaction != nil {
			w.transaction.decide(a, true, fmt.Sprintf("offset %d of %v is in the table", row.Offset, p))
		}
		again := func() bool { return p.inLostRange(row.Offset) }
		if l.erased[rowPlace{p.number, row.Offset}] {
			p.model.suspect(a, "exported-again", again, "the table has offset %d of %v, which was erased from it", row.Offset, p)
		}
		if exported[queuedOf(row)] {
			p.model.suspect(a, "exported-again", again, "the table has offset %d of %v twice", row.Offset, p)
		}
		if other, twice := keys[w.key]; twice && l.layout.Upserts() {
			a.failf("the table has the key %q of %v at the offsets %d and %d", w.key, p, other, row.Offset)
		}
		exported[queuedOf(row)], keys[w.key] = true, row.Offset
	}
	return exported, keys
}

// judge requires a row for each committed record that was not lost, also at a reused offset.
func (l *lake) judge(a *actor, p *partition, rows []*kgo.Record, log contents) {
	// Otherwise the log start offset can move back below a gap, or a hold brings back records that were due.
	limits := a.observer.undoLimitsOf(p.id.ID)
	gapsAreFinal := !l.plain && limits.areDefault() && a.undoLimit > 0 && !a.has("legal-hold")
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	exported, keys := l.judgeRows(a, p, rows)
	readable, replaced := map[int64]bool{}, map[string]bool{}
	for _, r := range log.records {
		readable[r.Offset] = true
		p.observe(a, r, &fact{how: "read", at: log.asked})
	}
	removed := p.removable
	if p.spec.Tier != nil {
		removed = max(log.start, p.spec.Tier.VisibleStart())
	}
	movedBack := !gapsAreFinal && (len(p.undos) > 0 || len(p.losses) > 0 || !limits.areDefault())
	for _, f := range slices.Backward(p.factsIn(0, log.end)) {
		offset := f.offset
		if f.control || f.transaction != nil && f.transaction.committed == "" && !readable[offset] {
			continue
		}
		applied := exported[queued{offset, f.content}]
		if at, has := keys[f.key]; l.layout.Upserts() {
			row := p.factAt(at)
			newer := has && at > offset && exported[queued{at, row.content}] && !p.lost(at, row.at)
			applied = applied || newer || replaced[f.key] || !has && f.tombstone ||
				a.excuse("unseen-tombstone", !has && !readable[offset] && l.mayBeDeleted(p, f)) ||
				a.excuse("lost-key", p.lostKey(f.key, f.sent()))
			replaced[f.key] = true
		}
		if l.erased[rowPlace{p.number, offset}] || applied || p.mayBeCompacted(offset) ||
			l.inGap(p, offset, removed) || a.excuse("movable-gap", movedBack && l.inGap(p, offset, p.removable)) {
			continue
		}
		p.model.suspect(a, "skipped-after-loss", func() bool {
			// Nothing shows a divergence among offsets that were deleted before the next run.
			return !readable[offset] && p.lost(offset, f.at) ||
				offset < p.removable && p.mayReuse(offset, time.Time{}) ||
				f.transaction != nil && f.transaction.excused()
		}, "the table lacks offset %d of %v, which was %s as %v; its gaps are %v", offset, p, f.how, f.write, l.gaps)
	}
}

// mayBeDeleted reports whether a write that may follow a record has removed its key from an upsert table: a tombstone,
// or a row that was erased. It needs the model's mutex.
func (l *lake) mayBeDeleted(p *partition, f *fact) bool {
	return slices.ContainsFunc(p.byKey[f.key], func(w *write) bool {
		return (w.tombstone || len(l.erased) > 0) && p.mayFollow(w, f.offset)
	})
}

// inGap reports whether a reported gap has an offset, and starts below those that were removed.
func (l *lake) inGap(p *partition, offset, removed int64) bool {
	return slices.ContainsFunc(l.gaps, func(gap export.Range) bool {
		return gap.Partition == p.number && gap.From <= offset && offset < gap.To && gap.From < removed
	})
}
