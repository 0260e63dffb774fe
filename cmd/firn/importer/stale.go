package importer

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/epochs"
)

// restoredEpochs returns the current leader epochs that are at least epochs.Margin, by partition. A restore or a quorum
// recovery raises epochs by that margin, so these partitions may have been through one.
func restoredEpochs(partitions kadm.PartitionDetails) map[int32]int32 {
	restored := map[int32]int32{}
	for partition, detail := range partitions {
		if detail.Leader >= 0 && detail.LeaderEpoch >= epochs.Margin {
			restored[partition] = detail.LeaderEpoch
		}
	}
	return restored
}

// checkRestore fails if rows may be imported twice because of a restore. A restore takes the positions from the last
// metadata checkpoint but records from the last upload, so it can keep records that no position counts. This is only a
// suspicion, because records do not identify their file, and it lasts as long as those records. So once a run has been
// allowed to continue, later ones only warn. counted has the offset ranges of all positions.
func (j *job) checkRestore(p *producer, counted []marks) error {
	var restored restores
	err := p.ask("look for records from before a restore", func() (err error) {
		restored, err = p.lastRestores(j.topic.restoredEpochs)
		return err
	})
	if err != nil || !restored.keptMoreThan(counted...) {
		return err
	}
	warning := fmt.Sprintf("rows may be duplicated: a restore of topic %s has kept records that no import accounts for. "+
		"If these files were imported after the checkpoint time in the restore's report, remove the duplicates "+
		"downstream or import into a new topic", j.topic.name)
	allowed, first := j.allowDuplicates || slices.ContainsFunc(counted, restored.precede), true
	for _, in := range j.pending() {
		if in.stream != nil || in.start.records > 0 && restored.precede(in.page.marks) {
			continue
		}
		if !allowed {
			return fmt.Errorf("%s: a restore of topic %s has kept records that no import accounts for, which may be rows of "+
				"this file. Pass --allow-duplicates if the files were not imported before the restore, or to send their rows "+
				"again. Otherwise import into a new topic", in.name, j.topic.name)
		}
		in.notes = append(in.notes, warning)
		if first {
			j.note(in.name + ": " + warning)
		}
		first = false
	}
	return nil
}

// restores has the first leader epoch after the latest restore, and its start offset, for each partition that still has
// records from before that restore.
type restores map[int32]epochs.Start

// lastRestores finds the restores of the partitions in newest, which has their current leader epochs.
func (p *producer) lastRestores(newest map[int32]int32) (restores, error) {
	jumps := func(_ int32, traced epochs.History) bool {
		return len(traced) > 1 && epochs.SkipsMargin(traced[0].Epoch, traced[1].Epoch)
	}
	traced, err := p.epochEnds().Trace(p.client.Ctx, newest, jumps)
	if err != nil {
		return nil, err
	}
	starts, err := p.logStarts(slices.Sorted(maps.Keys(traced)))
	if err != nil {
		return nil, err
	}
	found := restores{}
	for partition, history := range traced {
		if jumps(partition, history) && starts[partition].EndOffset < history[1].StartOffset {
			found[partition] = history[1]
		}
	}
	return found, nil
}

// precede reports whether a position with these offset ranges was committed after the restore.
func (r restores) precede(m marks) bool {
	for partition, restore := range r {
		if one, marked := m[partition]; marked && one.epoch >= restore.Epoch {
			return true
		}
	}
	return false
}

// keptMoreThan reports whether the restore has kept records after those of all the given positions in some partition.
func (r restores) keptMoreThan(counted ...marks) bool {
	for partition, restore := range r {
		if !slices.ContainsFunc(counted, func(m marks) bool {
			one, marked := m[partition]
			return marked && one.epoch < restore.Epoch && one.end+1 >= restore.StartOffset // the commit marker follows
		}) {
			return true
		}
	}
	return false
}
