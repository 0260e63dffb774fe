package replay

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/source"
)

// openSources adds a route for each topic. Its source outlasts an outage of the producer's timeout. Call closeSources
// even if it fails.
func (j *job) openSources(topics []string) (err error) {
	from, stderr := j.from, j.cmd.ErrOrStderr()
	if err = from.Check(); err == nil {
		from.Offsets, err = records.ParseOffsetRange(from.Offset, time.Now())
	}
	if err != nil {
		return cli.UsageError(j.cmd, err)
	}
	cli.NoteTimeRange(stderr, from.Offsets)
	from.Brokers.UnreachableTimeout = max(from.Brokers.UnreachableTimeout, j.sending.Timeout)
	var telling sync.Mutex
	note := func(format string, args ...any) {
		telling.Lock()
		defer telling.Unlock()
		fmt.Fprintf(stderr, "firn: %s\n", fmt.Sprintf(format, args...))
	}
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		r := j.addRoute(topic, from.NewSource(note))
		if err = r.source.Open(topic); err == nil {
			err = r.source.CheckPartitions()
		}
		if err != nil {
			return err
		}
	}
	j.ctx = j.routes[0].source.Ctx
	return nil
}

func (j *job) closeSources() {
	for _, r := range j.routes {
		r.source.Pin.Release(r.source.Ctx)
		r.source.Close()
	}
}

// renewPins is reader.Pin.Renew for all sources.
func (j *job) renewPins() (err error) {
	for _, r := range j.routes {
		renewErr := r.source.Pin.Renew(j.ctx)
		err = cmp.Or(err, renewErr)
	}
	return err
}

// newPlan sets r.plan for a new replay, by resolving the selected partitions, offsets and times to offset ranges. If
// the selection moves, it keeps the empty ones too, because the next run continues at their ends.
func (r *route) newPlan() error {
	if r.windowErr != nil {
		return cli.UsageError(r.cmd, r.windowErr)
	}
	if r.source.Client == nil {
		r.note("without a broker, the replay has only the records that are in remote segments")
	}
	r.source.Batches.Window = r.filter.Window
	wanted, err := r.source.Wanted(reader.Resolving{CountRecords: true})
	if err != nil {
		return err
	}
	r.plan = plan{Version: planVersion, Window: r.filter.Window, NoBroker: r.source.Client == nil}
	r.plan.Unread = r.source.Unread.Offsets()
	if r.copySchemas != "" {
		r.plan.Version, r.plan.CopySchemas = laterPlanVersion, r.copySchemas
	}
	if r.moves() {
		r.plan.Began = r.began.Truncate(time.Millisecond).UTC()
	}
	if r.repartition && r.target != nil {
		r.plan.Repartition = r.target.Partitions
	}
	r.logStarts = map[int32]int64{}
	for _, w := range wanted {
		r.logStarts[w.Partition] = w.LogStart
		if w.From < w.To || !r.plan.Began.IsZero() {
			r.plan.Spans = append(r.plan.Spans, span{w.Partition, w.From, w.From, w.To, kafka.NoLeaderEpoch})
		}
	}
	return r.addEpochs()
}

// addEpochs stores in each span the leader epoch of its last record, so that checkSource can later detect lost records.
func (r *route) addEpochs() error {
	ctx := r.source.Ctx
	logs, err := r.source.LeaderEpochs(ctx)
	if err == nil {
		logs, err = r.source.LogEpochs(ctx, logs)
	}
	if err != nil {
		return err
	}
	newest, spans := map[int32]int32{}, map[int32]*span{}
	for i, s := range r.plan.Spans {
		if epoch, known := logs[s.partition]; known {
			newest[s.partition], spans[s.partition] = epoch, &r.plan.Spans[i]
		}
	}
	reached := func(partition int32, traced epochs.History) bool { return traced[0].StartOffset < spans[partition].end }
	traced, err := records.EpochEnds(r.source.EpochEnds).Trace(ctx, newest, reached)
	for partition, history := range traced {
		spans[partition].epoch = history[0].Epoch
	}
	return err
}

// checkSource uses leader epochs to detect whether the source has lost planned records, whose offsets may now hold
// different records. from maps each partition to the first offset to check. A loss is an error unless --allow-missing
// is set, in which case the partition's span is shortened.
func (r *route) checkSource(from map[int32]int64) error {
	asked := map[int32]int32{}
	for _, s := range r.plan.Spans {
		if first, read := from[s.partition]; read && first < s.end && s.epoch >= 0 {
			asked[s.partition] = int32(s.epoch)
		}
	}
	ends, err := r.source.EpochEnds(r.source.Ctx, asked)
	if err != nil {
		return err
	}
	for i := range r.plan.Spans {
		s := &r.plan.Spans[i]
		kept, known := ends[s.partition]
		if !known || kept.Covers(s.epoch, s.end) {
			continue
		}
		lost := source.Range{Partition: s.partition, From: from[s.partition], To: s.end}
		// If the source lacks the epoch entirely, its log may differ anywhere, so the whole range counts as lost.
		if kept.Epoch >= s.epoch {
			lost.From = max(lost.From, kept.EndOffset)
		}
		if err := r.skip(lost, "lost, as in a restore or an unclean election"); err != nil {
			return err
		}
		s.end = lost.From
	}
	return nil
}

// skip handles planned offsets that the source no longer has. With --allow-missing it reports and counts them;
// otherwise it returns an error.
func (r *route) skip(missing source.Range, cause string) error {
	text := fmt.Sprintf("since the replay began, %s of topic %s were %s", missing, r.source.Topic, cause)
	if !r.allowMissing {
		return fmt.Errorf("%s: --allow-missing continues without them", text)
	}
	r.note(text)
	r.plan.Missing += missing.To - missing.From
	return nil
}

// prepareSource pins the records that the plan has left, and looks up the filter's exact values in the index.
func (r *route) prepareSource() error {
	r.source.Batches.Window = r.plan.Window
	var left []source.Range
	for _, s := range r.plan.Spans {
		left = append(left, source.Range{Partition: s.partition, From: s.next, To: s.end})
	}
	note, err := r.source.Prepare(left, r.tester.Lookup(r.source.Topic))
	if note != "" && err == nil {
		r.say(r.label(note))
	}
	return err
}
