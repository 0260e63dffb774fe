//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
)

// copyOf returns the cluster's copy of a partition with the ledger of the source, or nil if there is none.
func (m *migration) copyOf(p *partition) *partition {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	info, found := m.model.newest.TopicInfo(p.topic.name)
	if !found || !info.Has(p.number) {
		return nil
	}
	p.id.ID = info.ID // erasures name it
	return &partition{&topic{name: info.Name, id: kadm.TopicID(info.ID), padding: p.topic.padding}, p.number, p.history}
}

// deletedAtSource returns the offset below which a link may have found a partition's records deleted.
func (s *simulation) deletedAtSource(p placed) int64 {
	if s.migration == nil || p.name() != (kafka.TopicPartition{Topic: linkedLog}) {
		return 0
	}
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return s.migration.tracked[0].removable
}

// compactedAtSource returns a test for the copied batches of a partition that its source no longer had at the end.
func (s *simulation) compactedAtSource(p placed) func(record.Batch) bool {
	m := s.migration
	if m != nil && p.topic == linkedTable {
		for i, original := range m.originals()[:len(m.logs)] {
			if log := m.logs[i]; original.topic.name == linkedTable {
				return func(copied record.Batch) bool {
					return copied.BaseOffset() < log.end && !slices.ContainsFunc(log.batches, func(b record.Batch) bool {
						return b.BaseOffset() == copied.BaseOffset()
					})
				}
			}
		}
	}
	return func(record.Batch) bool { return false }
}

// checkStates checks that topics open together.
func (m *migration) checkStates(a *actor, s *sample) {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	topics := s.image.LinkTopics(linkName)
	for _, t := range topics {
		if t.Linked() != topics[0].Linked() {
			a.failf("only one of %s and %s is promoted", t.Name, topics[0].Name)
		}
		if t.Link.State < image.LinkSealed {
			m.sealedAt = time.Now()
		}
		if t.Link.Is(image.LinkPaused) {
			m.pausedAt = time.Now()
		}
	}
}

// readCopies compares what the cluster serves with the ledgers of the source.
func (m *migration) readCopies(a *actor) {
	client := a.rawClient()
	defer client.Close()
	for ; !m.stopping(a); time.Sleep(upTo(a.random, 1500*time.Millisecond)) {
		p := m.copyOf(oneOf(a.random, m.originals()...))
		if p == nil {
			continue
		}
		read, _ := client.scan(a, p, a.random.IntN(2) == 0) // what it has read before an error counts too
		read.asked = time.Time{}                            // a copy lags
		p.judgeLogStart(a, read.start, "in the copy")
		p.judge(a, read)
		m.judgeEpochs(a, p, read)
	}
}

// judgeEpochs fails the run if a consumer gets a leader epoch that the partition has not reached. It would wait for it.
func (m *migration) judgeEpochs(a *actor, p *partition, read contents) {
	spec, found := m.image().PartitionByID(kafka.TopicIDPartition{ID: kafka.TopicID(p.topic.id), Partition: p.number})
	for _, r := range read.records {
		if found && kafka.LeaderEpoch(r.LeaderEpoch) > spec.Epoch {
			a.failf("offset %d of %v has leader epoch %d, and the copy %d", r.Offset, p, r.LeaderEpoch, spec.Epoch)
		}
	}
}

func (m *migration) expectReadOnly(a *actor) {
	client := a.rawClient(kgo.DisableIdempotentWrite())
	defer client.Close()
	if p := m.copyOf(oneOf(a.random, m.originals()...)); p != nil && client.produce(a, p, true) == nil {
		a.failf("the copy of %v has accepted a record", p)
	}
}

// judgeStop fails the run if a topic has stopped although its source has given no reason.
func (m *migration) judgeStop(a *actor, t link.TopicStatus) {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	switch {
	case t.Stop == image.StopDiverged && a.excuse("link-source-loss", m.truncation != nil):
	case t.Stop == image.StopTombstones && t.Topic == linkedTable &&
		a.excuse("link-tombstones", m.tracked[1].tombstones < time.Hour):
	default:
		a.failf("%s has stopped: %s: %s", t.Topic, t.Stop, t.Reason)
	}
}

// explains reports whether a health finding is about something that the source has done. m may be nil.
func (m *migration) explains(finding view.HealthFinding) bool {
	if m == nil {
		return false
	}
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	return finding.Check == "link_truncated" && m.model.excuse("link-source-loss", m.truncation != nil) ||
		finding.Check == "link_gaps" && m.model.excuse("link-gap", m.tracked[0].removable > 0) ||
		finding.Check == "link_source_written" && m.model.excuse("link-forced", m.unlisted)
}

// noteUnlisted compares the source's last ends with those that a forced promotion has stored. Health cannot tell the
// difference from records that were written after the promotion.
func (m *migration) noteUnlisted() {
	for _, p := range m.originals() {
		var known int64
		if info, found := m.image().TopicInfo(p.topic.name); found && int(p.number) < len(info.Link.Cuts) {
			known = info.Link.Cuts[p.number].SourceEnd
		}
		if m.forced && m.replicaAtSource(p).End > known {
			m.model.mu.Lock()
			m.unlisted = true
			m.model.mu.Unlock()
		}
	}
}

// readOriginal completes the ledger of a partition of the source, and returns its batches.
func (m *migration) readOriginal(a *actor, p *partition) logCopy {
	if a.excuse("link-source-loss", m.lossy) { // only what the source has now counts
		m.model.mu.Lock()
		p.forgetFrom(0)
		m.model.mu.Unlock()
	}
	client := a.rawClient(atSource)
	defer client.Close()
	for _, committedOnly := range []bool{false, true} {
		a.within(time.Minute, fmt.Sprint(p, " is read"), func() error {
			read, err := client.scan(a, p, committedOnly)
			p.judge(a, read)
			return err
		})
	}
	r := m.replicaAtSource(p)
	original := logCopy{where: "the source", start: r.LogStart, end: r.HighWatermark}
	data, err := r.Batches(original.start, original.end)
	a.must(fmt.Sprint("read ", p), errors.Join(err, original.add(data)))
	return original
}

func (m *migration) replicaAtSource(p *partition) product.Replica {
	r, _ := product.Inspect(m.source.Load()).Replica(kafka.TopicIDPartition{ID: kafka.TopicID(p.topic.id), Partition: p.number})
	return r
}

// awaitCaughtUp waits until a standby has the offsets of its source, and compares the records.
func (m *migration) awaitCaughtUp(a *actor) {
	client := a.rawClient()
	defer client.Close()
	for _, original := range m.originals() {
		a.insist(fmt.Sprintf("the copy of %v catches up", original), func(context.Context) error {
			m.repair(a)
			p, r := m.copyOf(original), m.replicaAtSource(original)
			if p == nil || r.LastStable < r.End {
				return errors.New("there is no copy, or a transaction is open at the source")
			}
			read, err := client.scan(a, p, true)
			if err == nil && (read.end != r.End || !m.keep && read.start < r.LogStart) {
				err = fmt.Errorf("it has [%d, %d) instead of [%d, %d)", read.start, read.end, r.LogStart, r.End)
			}
			return err
		})
		m.logs = append(m.logs, m.readOriginal(a, original))
		if !a.excuse("link-source-loss", m.lossy) {
			p := m.copyOf(original)
			a.audit(p)
		}
	}
}

// adopt checks where a promotion has ended a partition, and makes the ledger of the source that of the copy. It returns
// nil if a forced promotion has missed the partition.
func (m *migration) adopt(a *actor, original *partition, log *logCopy) *partition {
	copied := m.copyOf(original)
	if copied == nil {
		if !a.excuse("link-forced", m.forced) {
			a.failf("the promotion has left out %v", original)
		}
		return nil
	}
	info, _ := m.image().TopicInfo(original.topic.name)
	cut, outcomes := info.Link.Cuts[original.number].Offset, log.outcomes()
	for _, batch := range log.batches {
		end, ended := outcomes[batch.BaseOffset()]
		open := batch.IsTransactional() && batch.Count() > 0 && (!ended || end.marker >= cut)
		if batch.IsControl() || batch.BaseOffset() < cut && !open {
			continue
		}
		a.reach(linkMissedRecords, 1)
		if !a.excuse("link-forced", m.forced) {
			a.failf("%v was promoted at offset %d, without %v or its marker", original, cut, batch)
		}
	}
	if cut > log.end {
		a.failf("%v was promoted at offset %d, beyond %v", original, cut, log)
	}
	*log = log.below(cut)
	t := a.withPartitions(*copied.topic, int(info.PartitionCount))
	p := t.partitions[original.number]
	m.inherit(p, original, cut)
	if int(p.number) == len(t.partitions)-1 {
		a.publish(t)
	}
	return p
}

func (m *migration) inherit(p, original *partition, cut int64) {
	m.model.mu.Lock()
	defer m.model.mu.Unlock()
	if m.model.excuse("link-forced", m.forced) {
		original.tearAt(cut)
	}
	original.forgetFrom(cut)
	// The copy has nothing from the cut on, so it cannot conflict with records that the source has replaced there.
	maps.DeleteFunc(original.former, func(offset int64, _ []*fact) bool { return offset >= cut })
	p.ledger, p.removable = original.ledger, min(original.removable, cut)
	if !original.compacted.IsZero() {
		p.compacted, p.tombstones = time.Now(), original.tombstones
	}
	if m.truncation != nil {
		m.truncation.settled = m.sealedAt.Add(-1)
	}
	for _, f := range p.facts {
		f.at = m.sealedAt
		if f.transaction != nil { // what the cluster lost earlier had to be copied again
			f.transaction.partitions = append(f.transaction.partitions, p)
			f.transaction.finished = time.Time{} // the copy got its marker later
		}
	}
}

// tearAt allows what a forced promotion costs: the last transaction may be aborted in this partition alone, and a key
// may lack the values that the source has compacted. It needs the model's mutex.
func (h *history) tearAt(cut int64) {
	var last *transaction
	for _, f := range h.factsIn(0, cut) {
		if f.transaction != nil {
			last = f.transaction
		}
	}
	if last != nil {
		torn := *last
		torn.committed, torn.partitions = "", nil
		for _, w := range h.writes {
			if w.transaction == last {
				w.transaction = &torn
			}
		}
	}
	h.facts = slices.DeleteFunc(slices.Clone(h.facts), func(f *fact) bool { return h.mayBeCompacted(f.offset) })
}

func (c logCopy) below(end int64) logCopy {
	c.end = min(c.end, end)
	c.batches = slices.DeleteFunc(slices.Clone(c.batches), func(b record.Batch) bool { return b.BaseOffset() >= end })
	return c
}

// move checks that a group starts at its last commit at the source. It then commits here, and a forgotten consumer at
// the source.
func (g *movingGroup) move(a *actor, m *migration) {
	asked := time.Now()
	got, want := g.fetchCurrent(a), g.offset
	m.model.mu.Lock()
	paused := m.pausedAt.After(asked.Add(-a.session)) && g == &m.early
	m.model.mu.Unlock()
	if got > want || got < want && !a.excuse("link-paused", paused) && !a.excuse("link-forced", m.forced) &&
		!a.excuse("link-source-loss", m.lossy && (got >= m.logs[0].end || got >= g.fetch(a, atSource))) {
		a.suspectGroup(g.name, time.Time{}, "%s has committed offset %d at the source, and gets %d", g.name, want, got)
	}
	g.offset, g.movedAt = max(got, 0)/2, time.Now()
	g.commit(a, g.offset)
	g.commit(a, g.offset+1, atSource)
}

// checkAtTheEnd checks that the groups have kept their own commits, and that each replica has the source's bytes.
func (m *migration) checkAtTheEnd(a *actor) {
	for _, g := range []*movingGroup{&m.early, &m.late} {
		if g.movedAt.IsZero() {
			continue
		}
		got := g.fetch(a)
		capped := got >= 0 && got < g.offset && !m.standby && a.hadLoss(m.originals()[0].id, func(l *loss) bool {
			return l.from == got && l.follows(g.movedAt)
		})
		if got != g.offset && !a.excuse("capped-offset", capped) {
			a.suspectGroup(g.name, g.movedAt, "%s has committed offset %d here, and gets %d", g.name, g.offset, got)
		}
	}
	s := a.awaitWhole()
	for i, original := range m.logs {
		for _, p := range s.partitions {
			if p.id == m.originals()[i].id &&
				!a.excuse("lost-link-copy", !m.standby && a.lossPermitted(p.id, original.end-1, m.sealedAt)) {
				a.must(fmt.Sprintf("compare %v with its source", p.placed), a.compareWithOriginal(p, original))
			}
		}
	}
	if slices.ContainsFunc(s.image.LinkTopics(linkName), func(t image.TopicInfo) bool { return t.Link.CopiedAgain }) {
		a.reach(linkCopiedAgain, 1)
	}
}

func (a *actor) compareWithOriginal(p sampled, original logCopy) error {
	remote, err := a.readRemote(p.replicas[0].process, p.id, 0)
	copies := []logCopy{original, remote.below(original.end)}
	for _, r := range p.replicas {
		local, failed := readLocal(r)
		copies, err = append(copies, local.below(original.end)), errors.Join(err, failed)
	}
	if err = errors.Join(err, sameRecords(copies)); err != nil || a.hasHoles(p.id.ID) {
		return err
	}
	return sameBatches(copies, a.mayResumeAt(p.placed))
}
