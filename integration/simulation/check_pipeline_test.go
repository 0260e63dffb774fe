//go:build integration

package simulation

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	jobsRestored         = "the chained jobs were exact after a restore"
	jobsOutlivedDisaster = "the chained jobs finished exactly on a restored cluster"
)

// mayHaveLost reports whether the jobs' topics or coordinators were allowed to lose something before a time, other than
// by going back to one restore point together.
func (l *pipeline) mayHaveLost(a *actor, before time.Time) bool {
	m := &a.model
	m.mu.Lock()
	defer m.mu.Unlock()
	spoils := func(l *loss) bool { return !l.atPoint && !l.permitted.After(before) }
	lost := slices.ContainsFunc(l.all(), func(p *partition) bool { return p.anyLoss(spoils) }) ||
		slices.ContainsFunc(l.jobs(), func(j *job) bool {
			return m.coordinatorLost(offsetsTopic, j.id, spoils) || m.coordinatorLost(transactionsTopic, j.id, spoils)
		})
	return a.excuse("jobs-after-loss", lost)
}

// expectExact checks that the jobs would count each input record once if they continued from their committed offsets.
// The jobs must not be running. If they have finished, no input may be left.
func (l *pipeline) expectExact(a *actor, where string, finished bool, options ...kgo.Opt) {
	client := a.client(options...)
	defer client.Close()
	offsets := map[*job][]int64{}
	for _, j := range l.jobs() {
		a.within(3*time.Minute, "the offsets of "+j.id+" are stable", func() (err error) {
			offsets[j], err = j.committed(client)
			return err
		})
	}
	remaining := func(j *job, source int) (all []*kgo.Record, from int64) {
		read, from := a.readAll(j.sources[source], true, options...), offsets[j][source]
		all = j.inputIn(read)
		if from < read.start || from > read.end || finished && len(all) > 0 && all[len(all)-1].Offset >= from {
			a.failf("on %s, %s is at offset %d of %v, which has [%d, %d)", where, j.id, from, j.sources[source],
				read.start, read.end)
		}
		return all, from
	}
	times, counts := map[int64]int{}, map[string]int{} // by the offset of an input record, and by key
	for _, r := range resultsIn(a.readAll(l.output, true, options...)) {
		times[numberIn(r)]++
		counts[string(r.Key)]++
	}
	if stored := countsIn(a.readAll(l.changelog, true, options...)); !maps.Equal(stored, counts) {
		a.failf("on %s, the changelog has the counts %v, and the output %v", where, stored, counts)
	}
	for i := range l.repartition {
		all, from := remaining(l.counter, i)
		for _, r := range all {
			if r.Offset >= from {
				times[numberIn(r)]++
			}
		}
	}
	all, from := remaining(l.mover, 0)
	for _, r := range all {
		if r.Offset >= from {
			times[r.Offset]++
		}
		if times[r.Offset] != 1 {
			a.failf("on %s, the jobs count offset %d of the input %d times. They are at the offsets %v and %v", where,
				r.Offset, times[r.Offset], offsets[l.mover], offsets[l.counter])
		}
		delete(times, r.Offset)
	}
	if len(times) > 0 {
		a.failf("on %s, the jobs have results of the offsets %v, which the input lacks", where,
			slices.Sorted(maps.Keys(times)))
	}
	if !finished {
		a.reach(jobsRestored, min(len(counts), 1))
	} else if a.faults.restores.Load() > 0 {
		a.reach(jobsOutlivedDisaster, 1)
	}
}
