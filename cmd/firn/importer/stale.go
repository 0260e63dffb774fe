package importer

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/internal/epochs"
)

// clockSkew is how far the brokers' clocks may be behind the clock that set a file's modification time.
const clockSkew = time.Minute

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

// staleWarning returns a warning if rows of a file may be imported twice because of a restore, and otherwise "". A
// restore takes the import position from the last metadata checkpoint but records from the last upload, so it can keep
// records beyond the position. This is only a suspicion, because records do not identify their file.
func (j *job) staleWarning(in *input, p *producer) (string, error) {
	if in.stream != nil || p.committed.Done || len(j.topic.restoredEpochs) == 0 {
		return "", nil
	}
	var modified time.Time
	for _, name := range in.files {
		info, err := os.Stat(name)
		if err != nil {
			return "", err
		}
		if info.ModTime().After(modified) {
			modified = info.ModTime()
		}
	}
	var suspected, ifCopied bool
	err := p.ask("look for records from before a restore", func() (err error) {
		if j.restores == nil {
			if j.restores, err = p.lastRestores(j.topic.restoredEpochs); err != nil {
				return err
			}
		}
		suspected, err = p.hasUncounted(j.restores, modified.Add(-clockSkew))
		// Copying a file resets its modification time, so check again without that time.
		if err == nil && !suspected && len(p.marks) == 0 {
			ifCopied, err = p.hasUncounted(j.restores, time.Time{})
		}
		return err
	})
	if ifCopied {
		j.noteOnce(fmt.Sprintf("topic %s has records from before a restore: if a file is a new copy of one that was "+
			"imported after the checkpoint time in the restore's report, its rows are repeated", j.topic.name))
	}
	if err != nil || !suspected {
		return "", err
	}
	return fmt.Sprintf("rows may be duplicated: topic %s was restored after this file was written, and a restore can "+
		"keep rows but lose their position. If an import of this file ran after the checkpoint time in the restore's "+
		"report, remove the duplicates downstream or import into a new topic", j.topic.name), nil
}

// lastRestores returns the first leader epoch after the latest restore, and its start offset, for each partition that
// has records from before that restore. newest maps the partitions to check to their current leader epochs.
func (p *producer) lastRestores(newest map[int32]int32) (map[int32]epochs.Start, error) {
	jumps := func(_ int32, traced epochs.History) bool {
		return len(traced) > 1 && epochs.SkipsMargin(traced[0].Epoch, traced[1].Epoch)
	}
	traced, err := p.epochEnds().Trace(p.client.Ctx, newest, jumps)
	if err != nil {
		return nil, err
	}
	restores := map[int32]epochs.Start{}
	for partition, history := range traced {
		if jumps(partition, history) {
			restores[partition] = history[1]
		}
	}
	return restores, nil
}

// hasUncounted reports whether a restore may have kept imported records that the import position does not count. That
// requires a partition with restored records beyond the position. If the position has no offset ranges yet, a restored
// record or marker must also have a timestamp at or after since. This works even for rows with old timestamps, because
// commit markers carry the broker's time.
func (p *producer) hasUncounted(restores map[int32]epochs.Start, since time.Time) (bool, error) {
	if len(p.marks) > 0 { // the import has begun, so the file's modification time is irrelevant
		since = time.Time{}
	}
	beyond := maps.Clone(restores)
	for partition, restore := range restores {
		switch m, marked := p.marks[partition]; {
		case !marked:
		case m.epoch >= restore.Epoch: // the position was committed after the restore
			return false, nil
		case restore.StartOffset <= m.end+1: // only the commit marker follows the last imported record
			delete(beyond, partition)
		}
	}
	written, err := p.listOffsets(slices.Collect(maps.Keys(beyond)), max(since.UnixMilli(), 0))
	for partition, first := range written {
		if first.EndOffset >= 0 && first.EndOffset < beyond[partition].StartOffset {
			return true, nil
		}
	}
	return false, err
}
