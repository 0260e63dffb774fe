package replay

import (
	"fmt"
	"sync"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/table/source"
)

// openSource sets j.source, which outlasts an outage of the producer's timeout. Unless it fails, call closeSource.
func (j *job) openSource(topic string) (err error) {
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
	j.source = from.NewSource(func(format string, args ...any) {
		telling.Lock()
		defer telling.Unlock()
		fmt.Fprintf(stderr, "firn: %s\n", fmt.Sprintf(format, args...))
	})
	if err = j.source.Open(topic); err == nil {
		err = j.source.CheckPartitions()
	}
	if err != nil {
		j.source.Close()
	}
	return err
}

func (j *job) closeSource() {
	j.source.Pin.Release(j.source.Ctx)
	j.source.Close()
}

// newPlan sets j.plan for a new replay, by resolving the selected partitions, offsets and times to offset ranges. If
// the selection moves, it keeps the empty ones too, because the next run continues at their ends.
func (j *job) newPlan() error {
	if j.windowErr != nil {
		return cli.UsageError(j.cmd, j.windowErr)
	}
	if j.source.Client == nil {
		j.note("without a broker, the replay has only the records that are in remote segments")
	}
	j.source.Batches.Window = j.filter.Window
	wanted, err := j.source.Wanted(reader.Resolving{CountRecords: true})
	if err != nil {
		return err
	}
	j.plan = plan{Version: planVersion, Window: j.filter.Window, NoBroker: j.source.Client == nil}
	if j.copySchemas != "" {
		j.plan.Version, j.plan.CopySchemas = laterPlanVersion, j.copySchemas
	}
	if j.moves() {
		j.plan.Began = j.began.Truncate(time.Millisecond).UTC()
	}
	if j.repartition && j.target != nil {
		j.plan.Repartition = j.target.Partitions
	}
	j.logStarts = map[int32]int64{}
	for _, w := range wanted {
		if j.logStarts[w.Partition] = w.LogStart; w.From < w.To || !j.plan.Began.IsZero() {
			j.plan.Spans = append(j.plan.Spans, span{w.Partition, w.From, w.From, w.To, kafka.NoLeaderEpoch})
		}
	}
	return j.addEpochs()
}

// addEpochs stores in each span the leader epoch of its last record, so that checkSource can later detect lost records.
func (j *job) addEpochs() error {
	ctx := j.source.Ctx
	logs, err := j.source.LeaderEpochs(ctx)
	if err == nil {
		logs, err = j.source.LogEpochs(ctx, logs)
	}
	if err != nil {
		return err
	}
	newest, spans := map[int32]int32{}, map[int32]*span{}
	for i, s := range j.plan.Spans {
		if epoch, known := logs[s.partition]; known {
			newest[s.partition], spans[s.partition] = epoch, &j.plan.Spans[i]
		}
	}
	reached := func(partition int32, traced epochs.History) bool { return traced[0].StartOffset < spans[partition].end }
	traced, err := records.EpochEnds(j.source.EpochEnds).Trace(ctx, newest, reached)
	for partition, history := range traced {
		spans[partition].epoch = history[0].Epoch
	}
	return err
}

// checkSource uses leader epochs to detect whether the source has lost planned records, whose offsets may now hold
// different records. from maps each partition to the first offset to check. A loss is an error unless --allow-missing
// is set, in which case the partition's span is shortened.
func (j *job) checkSource(from map[int32]int64) error {
	asked := map[int32]int32{}
	for _, s := range j.plan.Spans {
		if first, read := from[s.partition]; read && first < s.end && s.epoch >= 0 {
			asked[s.partition] = int32(s.epoch)
		}
	}
	ends, err := j.source.EpochEnds(j.source.Ctx, asked)
	if err != nil {
		return err
	}
	for i := range j.plan.Spans {
		s := &j.plan.Spans[i]
		kept, known := ends[s.partition]
		if !known || kept.Covers(s.epoch, s.end) {
			continue
		}
		lost := source.Range{Partition: s.partition, From: from[s.partition], To: s.end}
		// If the source lacks the epoch entirely, its log may differ anywhere, so the whole range counts as lost.
		if kept.Epoch >= s.epoch {
			lost.From = max(lost.From, kept.EndOffset)
		}
		if err := j.skip(lost, "lost, as in a restore or an unclean election"); err != nil {
			return err
		}
		s.end = lost.From
	}
	return nil
}

// skip handles planned offsets that the source no longer has. With --allow-missing it reports and counts them;
// otherwise it returns an error.
func (j *job) skip(missing source.Range, cause string) error {
	text := fmt.Sprintf("since the replay began, %s of topic %s were %s", missing, j.source.Topic, cause)
	if !j.allowMissing {
		return fmt.Errorf("%s: --allow-missing continues without them", text)
	}
	j.note(text)
	j.plan.Missing += missing.To - missing.From
	return nil
}

// prepareSource pins the records that the plan has left, and looks up the filter's exact values in the index.
func (j *job) prepareSource() error {
	j.source.Pin.Release(j.source.Ctx)
	j.source.Batches.Window = j.plan.Window
	if err := j.source.TakePin(j.plan.pending()); err != nil {
		return err
	}
	var left []source.Range
	for _, s := range j.plan.Spans {
		left = append(left, source.Range{Partition: s.partition, From: s.next, To: s.end})
	}
	chosen, err := j.newSelector()
	if err != nil {
		return err
	}
	j.lookedUp = chosen
	scope, err := j.source.Batches.Find(j.source.Ctx, chosen.Lookup(j.source.Topic), left)
	if note := scope.Note(); note != "" && err == nil {
		j.say(note)
	}
	return err
}
