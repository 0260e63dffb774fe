package where

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"cel.dev/cel-go/common/types/ref"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/human"
)

// A field that is null, or absent from some records, is ordinary. Two things are not: a topic that never has the field,
// and a partition in which it begins or ends. Looking for them requires reading partitions in offset order.

// ReadsInOrder makes an Evaluator with Limits collect Notes, as others always do. Its memory then grows with the
// number of partitions. e may be nil.
func (e *Evaluator) ReadsInOrder() {
	if e != nil {
		e.inOrder = true
	}
}

// watched is a field of the expression.
type watched struct {
	text    string
	read    int64 // the number of the last record for which the evaluation has needed it
	present bool  // in that record, even if null
}

// watch returns code that reads a path and notes whether the record has it.
func (e *Evaluator) watch(text string, p path) (code, *watched) {
	at := slices.IndexFunc(e.watched, func(w *watched) bool { return w.text == text })
	if at < 0 {
		at, e.watched = len(e.watched), append(e.watched, &watched{text: text})
	}
	w := e.watched[at]
	return func() ref.Val {
		value := p.value()
		w.read, w.present = e.number, !isNull(value) || p.node != nil && e.find(p.node) != nil
		return value
	}, w
}

type topicPartition struct {
	topic     string
	partition int32
}

// history is what one Evaluator has met in one partition.
type history struct {
	topicPartition
	tally   *Tally // to which it belongs, or nil
	matched bool
	fields  []presence // in the order of Evaluator.watched
}

// presence counts the records that have a field, and those that lack it and had no result.
type presence struct {
	text            string
	present, absent int64
	before, after   int64 // the part of absent before the first record that has it, and after the last
	first, last     int64 // the offsets of those two
}

// observe adds the current record to the history of its partition. tally may be nil.
func (e *Evaluator) observe(tally *Tally, matches, null bool) {
	if e.options.Limits != nil && !e.inOrder {
		return
	}
	h := e.historyOf(topicPartition{e.topic(), e.record.Partition}, tally)
	h.matched = h.matched || matches
	for i, w := range e.watched {
		switch p := &h.fields[i]; {
		case w.read != e.number:
		case w.present:
			if p.present == 0 {
				p.before, p.first = p.absent, e.record.Offset
			}
			p.present, p.after, p.last = p.present+1, 0, e.record.Offset
		case null && e.record.Value != nil: // a tombstone has no fields
			p.absent, p.after = p.absent+1, p.after+1
		}
	}
}

func (e *Evaluator) historyOf(at topicPartition, tally *Tally) *history {
	if e.current == nil || e.current.topicPartition != at {
		e.current = e.histories[at]
	}
	if e.current == nil || e.current.tally != tally {
		e.current = &history{topicPartition: at, tally: tally}
		for _, w := range e.watched {
			e.current.fields = append(e.current.fields, presence{text: w.text})
		}
		e.histories[at] = e.current
		if tally != nil {
			tally.mu.Lock()
			defer tally.mu.Unlock()
			tally.histories = append(tally.histories, e.current)
		}
	}
	return e.current
}

func (e *Evaluator) topic() string { return cmp.Or(e.options.Topic, e.record.Topic) }

// topics returns the names of the topics that a command has read, in order.
func (e *Evaluator) topics() (names []string) {
	for at := range e.histories {
		if at.topic != "" {
			names = append(names, at.topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Notes describes what is suspicious, but not among the Problems. e may be nil.
func (e *Evaluator) Notes() []string {
	if e == nil {
		return nil
	}
	return notesOf(slices.Collect(maps.Values(e.histories)), func(field string) bool {
		return slices.ContainsFunc(e.usages, func(use *usage) bool { return use.text == field && use.tried && !use.seen })
	})
}

func notesOf(histories []*history, reported func(field string) bool) (notes []string) {
	slices.SortStableFunc(histories, func(a, b *history) int { return cmp.Compare(a.partition, b.partition) })
	byTopic := map[string][]*history{}
	for _, h := range histories {
		byTopic[h.topic] = append(byTopic[h.topic], h)
	}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		for i, field := range byTopic[topic][0].fields {
			if note := noteOn(i, byTopic[topic]); note != "" && !reported(field.text) {
				notes = append(notes, "topic "+topic+": "+note)
			}
		}
	}
	return notes
}

// noteOn returns what is suspicious about one field in the partitions of a topic, or "".
func noteOn(field int, partitions []*history) string {
	var present, absent int64
	var matched bool
	for _, h := range partitions {
		p := h.fields[field]
		present, absent, matched = present+p.present, absent+p.absent, matched || h.matched
		const format = "the field %s is missing from the %s %s offset %d of partition %d, which did not match; " +
			"check whether it was renamed"
		switch {
		case p.isNoChance(p.after):
			return fmt.Sprintf(format, p.text, human.Count(p.after, "record"), "after", p.last, h.partition)
		case p.isNoChance(p.before):
			return fmt.Sprintf(format, p.text, human.Count(p.before, "record"), "before", p.first, h.partition)
		}
	}
	if present > 0 || absent == 0 || matched { // after a match, the expression has an alternative for this topic
		return ""
	}
	return fmt.Sprintf("nothing matched, and no record has the field %s (%d checked)", partitions[0].fields[field].text,
		absent)
}

// isNoChance reports whether a run of records without the field is too long for a field that is only optional.
func (p presence) isNoChance(run int64) bool {
	const unlikely = 1e-4
	return run > 0 && math.Pow(1-float64(run)/float64(p.present+p.absent), float64(p.present)) < unlikely
}

// Tally adds up what Evaluators of one expression have met. They may run concurrently.
type Tally struct {
	mu        sync.Mutex
	histories []*history
	skipped   int64
}

// MatchInto is like Match, and counts the record in a Tally.
func (e *Evaluator) MatchInto(tally *Tally, record *kgo.Record) (bool, error) {
	before := e.counts.TypeErrors + e.counts.Undecodable
	matches, err := e.match(tally, record)
	if err == nil && e.counts.TypeErrors+e.counts.Undecodable > before {
		tally.mu.Lock()
		defer tally.mu.Unlock()
		tally.skipped++
	}
	return matches, err
}

// Take returns the Notes and the number of records that were skipped after an error, and resets both. Call it while
// none of the Evaluators runs.
func (t *Tally) Take() (notes []string, skipped int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	notes, skipped = notesOf(t.histories, func(string) bool { return false }), t.skipped
	for _, h := range t.histories {
		h.tally = nil
	}
	t.histories, t.skipped = nil, 0
	return notes, skipped
}
