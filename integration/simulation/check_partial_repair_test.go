//go:build integration

package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/metastore/command"
)

const partlyRepaired = "a damaged object was kept for a placeholder, and then restored"

// partialRepair damages an object of which the replicas have only the end, until that end is uploaded again. The object
// must stay in the bucket, and its other records must return when it is restored.
func partialRepair(a *actor) {
	a.on(probing, func(a *actor) {
		for _, p := range a.allPartitions() {
			if key, entry := a.halfLocalObject(p); key != "" {
				a.repairInTwoSteps(p, key, entry)
				return
			}
		}
	})
}

// halfLocalObject returns an empty key if a partition has no such object, or if an erasure or compaction may prevent
// its repair.
func (a *actor) halfLocalObject(p *partition) (string, command.SegmentEntry) {
	all := a.awaitWhole().partitions
	at := slices.IndexFunc(all, func(seen sampled) bool { return seen.id == p.id })
	if at < 0 || len(a.newestImage().Erasures) > 0 {
		return "", command.SegmentEntry{}
	}
	now, local := all[at], all[at].replicas[0].LocalStart
	for _, r := range now.replicas {
		local = min(local, r.LocalStart)
	}
	entries := a.remoteSegments(p)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		if entry := entries[key]; max(entry.BaseOffset, now.Tier.Start) < local && local < entry.EndOffset &&
			now.Tier.Cleaned.Offset == 0 {
			return key, entry
		}
	}
	return "", command.SegmentEntry{}
}

func (a *actor) repairInTwoSteps(p *partition, key string, entry command.SegmentEntry) {
	placeholder := command.Complement(entry.UploadID)
	lists := func(wanted func(command.SegmentEntry) bool) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(a.remoteSegments(p))), wanted)
	}
	hasPlaceholder := func() bool { return lists(func(e command.SegmentEntry) bool { return e.UploadID == placeholder }) }
	a.faults.objects.byKey.Store(placeholder.Hex(), defect{}) // log lines about the placeholder name this damage too
	a.damageObject(key, defect{kind: truncated, position: a.random.Int64N(entry.ObjectBytes)})
	a.within(time.Minute, "the damaged object is verified", a.verifyOnController)
	for begun := time.Now(); lists(func(e command.SegmentEntry) bool { return e == entry }); time.Sleep(10 * time.Second) {
		if time.Since(begun) > 10*time.Minute {
			// Local retention may have removed the last records before the damage was found.
			if now, _ := a.halfLocalObject(p); now == key {
				a.failf("the end of %s was not uploaded again", key)
			}
			break
		}
	}
	a.readPastDamage(p)
	time.Sleep(30 * time.Second) // garbage is collected
	if _, err := a.bucket.Stat(a.ended, key); hasPlaceholder() {
		a.must("find the object that a placeholder keeps", err)
		a.reach(partlyRepaired, 1)
	}
	a.faults.objects.restore(key)
	a.within(time.Minute, "the restored object is verified", a.verifyOnController)
	a.within(retryTimeout, "the placeholder is replaced", func() error {
		if hasPlaceholder() {
			return fmt.Errorf("%v still has the placeholder of %s", p, key)
		}
		return nil
	})
	a.readPastDamage(p)
}
