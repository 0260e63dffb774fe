package simulation

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/metastore/image"
)

// hiddenRecords checks that hidden records stay until they are due and no longer, and that a hold keeps the log start
// offset where it is.
func hiddenRecords(a *actor) {
	last := remember[change](a)
	a.eachChange(func(a *actor, c change) {
		before := last.of(c.placed)
		if c.index <= before.index {
			return
		}
		if before.Partition != nil && before.Tier != nil && c.Tier != nil && c.Tier.Version == before.Tier.Version+1 {
			judgeHiddenStep(a, before.Tier, c)
		}
		*before = c
	})
	a.every(4*a.session, func(a *actor) {
		if a.anyHidden() {
			a.takeBackup() // it fails if an object is missing from the log start offset on, hidden ones included
			a.reach("the objects of hidden records were read", 1)
		}
	})
	a.on(probing, func(a *actor) {
		for _, p := range placedIn(a.sample().image) {
			if p.Tier != nil && p.Tier.Undo.Hides() {
				expectExpiry(a, p)
			}
		}
	})
}

func (a *actor) anyHidden() bool {
	for _, p := range a.placements() {
		if p.Tier != nil && p.Tier.Undo.Hides() && p.Tier.Segments > 0 {
			return true
		}
	}
	return false
}

// judgeHiddenStep judges one command. The elapsed time is that after it.
func judgeHiddenStep(a *actor, before *image.TierState, c change) {
	removed, hidden := c.Tier.Start > before.Start, c.Tier.ShownStart() > before.ShownStart()
	if c.held && before.Segments > 0 && (removed || hidden) {
		a.failf("%v is under a hold, and its start has moved from %+v to %+v", c.placed, before, c.Tier)
	}
	if removed && before.Undo.Hides() {
		if c.Tier.Start > before.Undo.DueEnd(c.elapsedMs) {
			a.failf("%v has removed hidden records at %d ms, before they were due: %v", c.placed, c.elapsedMs,
				before.Undo.Ranges())
		}
		a.reach("hidden records expired", 1)
	}
}

// expectExpiry waits for the end of the hidden ranges of a partition. noLeakedObjects follows their objects from there.
func expectExpiry(a *actor, p placed) {
	ranges := p.Tier.Undo.Ranges()
	left := time.Duration(ranges[len(ranges)-1].DueMs-a.sample().image.ElapsedMs) * time.Millisecond
	a.within(max(left, 0)+time.Minute, "the hidden records are removed", func() error {
		img := a.sample().image
		now, found := img.PartitionByID(p.id)
		topic, _ := img.HeadingByID(p.id.ID)
		if found && now.Tier.Start < p.Tier.ShownStart() && topic.Configs["firn.hold"] != "true" {
			return fmt.Errorf("%v still has %v", p, now.Tier.Undo.Ranges())
		}
		return nil
	})
}
