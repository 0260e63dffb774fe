package replay

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/query/records"
)

// lookBackParts makes a later run look back a tenth further than --since says, as far as an earlier window has reached.
// Otherwise a run that starts a moment late would leave a gap between two windows.
const lookBackParts = 10

// copied describes what the earlier windows of a replay with a relative --until have selected: the records before
// Until, below each partition's offset in Ends. Windows and offsets only advance, so the last one implies the others.
type copied struct {
	Until time.Time       `json:"until"`
	Ends  map[int32]int64 `json:"ends"`
}

// has reports whether an earlier window covers a record. c may be nil.
func (c *copied) has(partition int32, offset int64, at time.Time) bool {
	return c != nil && at.Before(c.Until) && offset < c.Ends[partition]
}

// moves reports whether the selection depends on the time of the run, so that each run has records of its own.
func (r *request) moves() bool {
	text := func(name string) string { return r.cmd.Flags().Lookup(name).Value.String() }
	_, fixedWindow := fixedWindow(text("since"), text("until"))
	_, fixedRange := fixedRange(text("offset"))
	return !fixedWindow || !fixedRange
}

// owesWindow reports whether this run has yet to plan its own window, after an earlier run's.
func (r *route) owesWindow() bool {
	return r.plan.Round != r.round && r.moves() && r.windowErr == nil
}

// advance replaces a finished plan with one for this run's window, without the records that earlier runs have copied.
// Windows without a gap count as one, because a record may become readable only after its own has passed: it can be
// late, behind an open transaction, or not yet uploaded.
func (r *route) advance() error {
	last := r.plan
	if r.source.Client == nil && !last.NoBroker {
		return errors.New("this replay began without --no-broker: keep that, or start another with --id NAME")
	}
	window, gap := nextWindow(last.Window, last.Began, r.criteria.Window, r.began)
	start, joins := r.startOfOffsets(last.Began)
	r.filter.Window = window
	if gap == "" {
		window.Since = last.Window.Since
		if joins && !last.Window.Until.IsZero() { // below the last ends, only these records are left
			r.filter.Window = records.Window{Since: last.Window.Until}
		}
	}
	if err := r.newPlan(); err != nil {
		return err
	}
	if err := r.dropLostEnds(last.Spans); err != nil {
		return err
	}
	p := &r.plan
	p.Version, p.Round, p.Repartition, p.Gap = laterPlanVersion, last.Round+1, last.Repartition, gap
	p.Window, r.filter.Window = window, window
	if gap == "" && joins {
		p.reachBack(&last, r.logStarts, start.Kind == records.AtStart)
	}
	if err := p.exclude(&last); err != nil {
		return fmt.Errorf("topic %s: %w; --id NAME starts another replay", r.source.Topic, err)
	}
	if !window.IsZero() { // otherwise exclude has counted them
		p.Missing = last.deletedAfter(r.logStarts)
	}
	if r.sender != nil { // this run has finished the last plan, so it still has to report what that lacks
		p.Missing, p.Gap = p.Missing+last.Missing, joinGaps(last.Gap, p.Gap)
	}
	r.round, r.result.Missing, r.result.Done = p.Round, p.Missing, false
	if err := r.checkPartitions(); err != nil {
		return err
	}
	return r.prepareSource()
}

// startOfOffsets returns the start of --offset, and whether that lets this run continue at the ends of the last one.
func (j *job) startOfOffsets(lastBegan time.Time) (start records.Bound, joins bool) {
	at := func(now time.Time) (start records.Bound, times records.Window) {
		offsets, _ := records.ParseOffsetRange(j.from.Offset, now) // openSources has checked it
		if offsets.From.Kind == records.AtTimestamp {
			times.Since = time.UnixMilli(offsets.From.Value)
		}
		if offsets.To.Kind == records.AtTimestamp {
			times.Until = time.UnixMilli(offsets.To.Value)
		}
		return offsets.From, times
	}
	start, asked := at(j.began)
	if start.Kind != records.AtTimestamp || lastBegan.IsZero() {
		return start, start.Kind == records.AtStart
	}
	lastStart, last := at(lastBegan)
	_, gap := nextWindow(last, lastBegan, asked, j.began)
	return start, gap == "" && start != lastStart
}

// reachBack starts the spans of a new plan no later than those of last end. If whole is true, the partitions that last
// lacks are read from their start.
func (p *plan) reachBack(last *plan, logStarts map[int32]int64, whole bool) {
	ends := map[int32]int64{}
	for _, done := range last.Spans {
		ends[done.partition] = done.end
	}
	for i := range p.Spans {
		s := &p.Spans[i]
		if end, known := ends[s.partition]; known || whole {
			s.first = min(s.first, max(end, logStarts[s.partition]))
			s.next = s.first
		}
	}
}

// deletedAfter returns the number of offsets after the plan's ends that the source no longer has.
func (p *plan) deletedAfter(logStarts map[int32]int64) (count int64) {
	for _, s := range p.Spans {
		count += max(logStarts[s.partition]-s.end, 0)
	}
	return count
}

// nextWindow returns the window of a run that follows another, and describes the time that neither covers, if any.
// lastBegan is zero if release 0.7 has made the last plan.
func nextWindow(last records.Window, lastBegan time.Time, asked records.Window, now time.Time,
) (next records.Window, gap string) {
	if next = asked; next.Until.Before(last.Until) { // a clock has gone back
		next.Until = last.Until
	}
	if asked.Since.IsZero() {
		return next, ""
	}
	reach := now.Sub(asked.Since)
	next.Since = asked.Since.Add(-max(reach, 0) / lookBackParts).Truncate(time.Millisecond)
	if next.Since.Before(last.Since) {
		next.Since = last.Since
	}
	end := last.Until
	if lastBegan.IsZero() {
		lastBegan = last.Since.Add(reach)
	}
	if end.IsZero() || lastBegan.Before(end) {
		end = lastBegan
	}
	if next.Since.After(end) && next.Since.After(last.Since) {
		gap = fmt.Sprintf("there is a gap between the last run's window and this one: to copy its records, run the "+
			"command once with %s", records.Window{Since: end, Until: next.Since})
	}
	return next, gap
}

// dropLostEnds shortens finished spans to what the source still has, because it may reuse the other offsets.
func (r *route) dropLostEnds(spans []span) error {
	asked := map[int32]int32{}
	for _, s := range spans {
		if s.epoch >= 0 {
			asked[s.partition] = int32(s.epoch)
		}
	}
	ends, err := r.source.EpochEnds(r.source.Ctx, asked)
	for i := range spans {
		s := &spans[i]
		if kept, known := ends[s.partition]; known && kept.EndOffset >= 0 && !kept.Covers(s.epoch, s.end) {
			s.end, s.epoch = min(s.end, kept.EndOffset), kept.Epoch
		}
	}
	return err
}

// exclude removes from a new plan what last and its predecessors have covered. It keeps a span for each of their
// partitions, so that the next plan can do the same.
func (p *plan) exclude(last *plan) error {
	if !last.Window.Until.IsZero() {
		p.Copied = &copied{Until: last.Window.Until, Ends: map[int32]int64{}}
	}
	var skipped int64
	for _, done := range last.Spans {
		at, found := slices.BinarySearchFunc(p.Spans, done.partition, func(s span, partition int32) int {
			return int(s.partition - partition)
		})
		if !found {
			p.Spans = slices.Insert(p.Spans, at, span{done.partition, done.end, done.end, done.end, done.epoch})
		}
		s := &p.Spans[at]
		switch {
		case s.end < done.end:
			return fmt.Errorf("partition %d ends at offset %d, and earlier runs have read it up to %d", s.partition, s.end,
				done.end)
		case p.Copied != nil:
			p.Copied.Ends[s.partition] = done.end
		case s.first <= done.end:
			s.first, s.next = done.end, done.end
		case p.Window.IsZero():
			skipped += s.first - done.end
		}
	}
	if skipped > 0 {
		p.Gap = fmt.Sprintf("there is a gap of %s between the last run's end and this run's start",
			human.Count(int(skipped), "offset"))
	}
	return nil
}

// restart prepares a plan for a target that has lost all records of the replay.
func (p *plan) restart() {
	p.rewind()
	if p.Round > 0 {
		p.Gap = "the target has also lost the records of earlier windows: copy them with a fixed --since and --until"
	}
}

func joinGaps(earlier, later string) string {
	if earlier == "" || later == "" {
		return earlier + later
	}
	return earlier + "; " + later
}
