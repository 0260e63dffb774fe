//go:build integration

package simulation

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const heldReadTwice = "a held partition was read twice"

// legalHold puts topics under a hold for a while. A leader that knows of it must keep every record that it has.
// hiddenRecords checks the log start offset in the metadata.
func legalHold(a *actor) {
	a.work(func(a *actor) {
		admin, client := a.admin(kgo.RequestRetries(0)), a.rawClient()
		defer admin.Close()
		defer client.Close()
		for ; !a.over(); time.Sleep(upTo(a.random, 8*a.session)) {
			p := oneOf(a.random, a.worthHolding()...)
			err := a.alterTopic(admin, p.topic.name, []string{"firn.hold=true"})
			a.tracef("put %s under a hold: %v", p.topic.name, err)
			if err == nil {
				time.Sleep(lingering)
				expectNothingRemoved(a, client, p)
			}
			err = a.alterTopic(admin, p.topic.name, []string{"firn.hold=false"})
			a.tracef("ended the hold of %s: %v", p.topic.name, err)
		}
	})
}

// worthHolding returns the shared partitions that hide records, or all of them if none does.
func (s *simulation) worthHolding() []*partition {
	all := s.sharedPartitions()
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	hiding := slices.DeleteFunc(slices.Clone(all), func(p *partition) bool {
		return p.spec.Tier == nil || !p.spec.Tier.Undo.Hides()
	})
	if len(hiding) == 0 {
		return all
	}
	return hiding
}

func expectNothingRemoved(a *actor, client *rawClient, p *partition) {
	first, held := heldLeader(a, p)
	before, err := client.scan(a, p, false)
	if !held || err != nil {
		return
	}
	time.Sleep(upTo(a.random, 5*a.session))
	after, err := client.scan(a, p, false)
	if now, held := heldLeader(a, p); err != nil || !held || now.LeaderEpoch != first.LeaderEpoch {
		return
	}
	p.judge(a, before)
	p.judge(a, after)
	for _, record := range before.records {
		if slices.ContainsFunc(after.records, func(r *kgo.Record) bool { return r.Offset == record.Offset }) {
			continue
		}
		if record.Offset < after.start || !a.excuse("held-and-compacted", a.mayReadOtherCopy(p, first, record.Offset)) {
			a.failf("%v has lost offset %d under a hold: it has [%d, %d)", p, record.Offset, after.start, after.end)
		}
	}
	a.reach(heldReadTwice, 1)
}

// mayReadOtherCopy reports whether an offset may now be read from a copy that was compacted further before the hold:
// local retention has left it to the bucket, or a repair has replaced it. The ledger checks what compaction removed.
func (a *actor) mayReadOtherCopy(p *partition, leader seenReplica, offset int64) bool {
	replaced := a.hasHoles(p.id.ID) && (offset >= leader.LocalStart || a.has("rotten-objects"))
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	return replaced && p.spec.Tier != nil && offset < p.spec.Tier.End
}

// heldLeader returns the leader of a partition whose replicas all know that it is under a hold.
func heldLeader(a *actor, p *partition) (seenReplica, bool) {
	s := a.sample()
	if s == nil {
		return seenReplica{}, false
	}
	for _, one := range s.partitions {
		if one.id == p.id {
			leader, led := one.leader()
			unaware := slices.ContainsFunc(one.replicas, func(r seenReplica) bool { return !r.Config.Hold })
			return leader, led && len(one.replicas) == len(one.Replicas) && !unaware
		}
	}
	return seenReplica{}, false
}
