//go:build integration

package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	continuous "github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	restoreExact     = "a restore from the backup was exact"
	restoreInexact   = "a restore from the backup named exceptions"
	restoreCommitted = "a restore point had a transaction whose commit was under way"
)

// restorePoint is the newest point of a bucket, with what the clients knew when the bucket was copied or the cluster
// was lost. The model moves on, so it cannot judge a restore of that bucket later.
type restorePoint struct {
	before time.Time // the point is not older than this, whatever the controller's clock said
	taken  time.Time
	calm   bool // there had been no fault for exactAfter, or none at all
	logs   map[kafka.TopicIDPartition]*knownLog
	// committed are the transactions that were known to be committed before the point.
	committed map[*transaction]bool
	inCommit  bool // the point lacks a marker of one of those transactions

	named map[kafka.TopicPartition]bool // by the restore, as exceptions
	ends  map[string]int64              // by topic id and partition: without the markers that the restore adds
	// rewound says that the restore has moved committed offsets back on request, for a named or uncovered topic.
	rewound bool
}

// knownLog is what was known of one partition.
type knownLog struct {
	name      kafka.TopicPartition
	covered   bool // the backup had to cover it from before the point on
	facts     []*fact
	removable int64
	entry     *continuous.Entry // of the point; nil if it has none
	// replaceable has the offsets that compaction or an erasure was allowed to remove.
	replaceable map[int64]bool
}

// isCovered reports whether the guarantee of the backup is for a partition.
func isCovered(img *image.Image, id kafka.TopicIDPartition) bool {
	topic, _ := img.TopicInfoByID(id.ID)
	_, found := img.PartitionByID(id)
	return found && settings.IsTiered(topic.Configs) && cmp.Or(topic.Configs["remote.copy.lag.ms"], "0") == "0" &&
		topic.Configs["remote.log.copy.disable"] != "true" && !topic.Linked()
}

// restorePointIn returns nil if a bucket has no restore point. The bucket must be as it is now.
func (a *actor) restorePointIn(bucket objectstore.Bucket, cluster kafka.UUID) *restorePoint {
	if a.backupInterval == 0 {
		return nil
	}
	point := a.newestPoint(continuous.Location{Bucket: bucket, Cluster: cluster})
	if point == nil {
		return nil
	}
	a.tracef("the newest restore point is %+v", *point)
	a.reach(restoreCommitted, min(len(point.Committing), 1))
	return a.knownNow().at(point)
}

// knowledge is the model at one instant. It can judge a restore to any point before that.
type knowledge struct {
	taken       time.Time
	calm        bool
	ahead       time.Duration
	applied     []appliedImage
	logs        map[kafka.TopicIDPartition]*knownLog
	committedAt map[*transaction]time.Time
}

func (a *actor) knownNow() *knowledge {
	since, calm := a.calmSince()
	calm = calm && time.Since(time.Unix(0, a.faults.almostFull.Load())) >= exactAfter
	k := &knowledge{
		taken: time.Now(), calm: calm && (since.Equal(a.trace.begun) || time.Since(since) >= exactAfter),
		logs: map[kafka.TopicIDPartition]*knownLog{}, committedAt: map[*transaction]time.Time{},
	}
	a.sampleReplicas()
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	k.ahead, k.applied = a.model.ahead, a.model.applied
	for _, h := range a.model.histories {
		l := &knownLog{name: h.name, removable: h.mostRemovable(), replaceable: map[int64]bool{}}
		for _, f := range h.facts {
			l.facts = append(l.facts, new(*f)) // a copy, because a record that is lost now may return and be read again
			if h.mayBeCompacted(f.offset) {
				l.replaceable[f.offset] = true
			}
			if txn := f.transaction; txn != nil && txn.committed != "" {
				k.committedAt[txn] = txn.committedAt
			}
		}
		k.logs[h.id] = l
	}
	return k
}

// at returns what a restore to a point must bring back.
func (k *knowledge) at(point *continuous.Point) *restorePoint {
	r := &restorePoint{
		before: time.UnixMilli(point.At).Add(-k.ahead), taken: k.taken, calm: k.calm,
		logs: map[kafka.TopicIDPartition]*knownLog{}, committed: map[*transaction]bool{},
	}
	images, _ := imagesFrom(k.applied, point.Index)
	for id, known := range k.logs {
		l := new(*known)
		l.entry = point.Entry(id)
		l.covered = len(images) > 0 &&
			!slices.ContainsFunc(images, func(img *image.Image) bool { return !isCovered(img, id) })
		for _, f := range l.facts {
			if at, committed := k.committedAt[f.transaction]; committed && at.Before(r.before) {
				e := l.entry
				r.committed[f.transaction] = true
				r.inCommit = r.inCommit || e != nil && f.offset == e.Stable && f.offset < e.End
			}
		}
		r.logs[id] = l
	}
	return r
}

// consentAfter is how far a restore point may be behind later writes without the operator's consent.
const consentAfter = time.Minute

// anyAge is a value for --at that consents to the age of a restore point, and ignores nothing.
func anyAge() time.Time { return time.Now().AddDate(1, 0, 0) }

// consent returns --at for a point that is so old that it may need consent, and otherwise zero. r may be nil.
func (r *restorePoint) consent() time.Time {
	if r != nil && r.taken.Sub(r.before) > consentAfter {
		return anyAge()
	}
	return time.Time{}
}

func (r *restorePoint) removable(id kafka.TopicIDPartition) int64 {
	if l := r.logs[id]; l != nil {
		return l.removable
	}
	return 0
}

// takeEnds takes the report of a dry run.
func (r *restorePoint) takeEnds(report *firn.RestoreReport) {
	r.ends = map[string]int64{}
	for _, t := range slices.Concat(report.Topics, report.DeletedTopics) {
		for _, p := range t.Partitions {
			r.ends[fmt.Sprint(t.ID, p.Partition)] = p.End
		}
	}
}

// takeVerdict notes the exceptions of a restore, and fails the run if nothing explains them. r may be nil.
func (r *restorePoint) takeVerdict(a *actor, report *firn.RestoreReport) {
	verdict := report.Backup
	if (r == nil) != (verdict == nil) && (r != nil || !a.repeatsVerdict(report)) {
		a.failf("the bucket has a restore point: %t, and the restore reports %+v", r != nil, verdict)
	}
	if r == nil {
		return
	}
	a.tracef("the verdict of the restore is %+v", *verdict)
	if verdict.Exact != (len(verdict.Inexact) == 0) || len(verdict.Damaged) > 0 {
		a.failf("the restore reports %+v", *verdict)
	}
	r.takeExceptions(report)
	for _, l := range r.logs {
		if r.named[l.name] && !a.excuse("uncovered-topic", !l.covered && !isJournal(l.name.Topic)) &&
			!a.excuse("recent-fault", !r.calm) {
			a.failf("there was no recent fault at %v, but the restore is not exact: %+v", r.taken.UTC(), verdict.Inexact)
		}
	}
	if verdict.Exact {
		a.reach(restoreExact, 1)
	} else {
		a.reach(restoreInexact, 1)
	}
}

// repeatsVerdict reports whether a restore has taken the checkpoint that an earlier one has written, and says the same
// about the restore point. The cluster in between has written no checkpoint, so it is back at that point.
func (a *actor) repeatsVerdict(report *firn.RestoreReport) bool {
	stored, _ := a.faults.verdicts.Load(report.CheckpointKey)
	earlier, _ := stored.(*firn.RestoredBackup)
	return sameVerdict(earlier, report.Backup)
}

func sameVerdict(earlier, now *firn.RestoredBackup) bool {
	return earlier != nil && now != nil && now.PointAt == earlier.PointAt && now.Exact == earlier.Exact &&
		len(now.Inexact) == len(earlier.Inexact) && len(now.Damaged) == 0
}

// takeExceptions notes the partitions that a restore names. It gives the id of a topic that its checkpoint lacks.
func (r *restorePoint) takeExceptions(report *firn.RestoreReport) {
	verdict := report.Backup
	r.named = map[kafka.TopicPartition]bool{}
	r.rewound = report.GroupsRewound && (!verdict.Exact || len(verdict.Uncovered) > 0 && len(report.Rewinds) > 0)
	for _, p := range verdict.Inexact {
		r.named[kafka.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = true
		for id, l := range r.logs {
			if p.Topic == "topic with id "+id.ID.String() && p.Partition == id.Partition {
				r.named[l.name] = true
			}
		}
	}
}

func isJournal(topic string) bool { return topic == offsetsTopic || topic == transactionsTopic }

// isExact reports whether a partition must come back as it was at the point. r may be nil.
func (r *restorePoint) isExact(h *history) bool {
	if r == nil {
		return false
	}
	l := r.logs[h.id]
	return l != nil && (l.covered || isJournal(l.name.Topic)) && !h.model.excuse("named-partition", r.named[l.name]) &&
		!h.model.excuse("rewound-groups", l.name.Topic == offsetsTopic && r.rewound)
}

// namesCoordinator reports whether the restore has named the partition of a journal that has a key. It needs the
// model's mutex.
func (r *restorePoint) namesCoordinator(m *model, topic, key string) bool {
	partitions, _ := m.newest.TopicInfo(topic)
	return r.named[kafka.TopicPartition{Topic: topic, Partition: partitionOfKey(key, max(partitions.PartitionCount, 1))}]
}

// mayLack reports whether a loss or an erasure explains a missing record. It needs the model's mutex.
func (r *restorePoint) mayLack(h *history, f *fact) bool {
	return h.model.mayBeErased(h.id, f.offset, f.key, f.tombstone) || h.anyLoss(func(l *loss) bool {
		return h.model.excuse("lost-before-restore",
			l.covers(f.offset) && l.follows(f.at) && !l.permitted.After(r.taken.Add(doubtTimeout)))
	})
}

// cut is for a cluster that continues from the point, with a partition that ends at an offset. It checks that end, and
// forgets the commits that came too late. It needs the model's mutex.
func (r *restorePoint) cut(a *actor, h *history, end int64) {
	exact, tier := r.isExact(h), h.spec.Tier
	for _, f := range h.factsIn(end, anyOffset) {
		if exact && !f.control && f.noted.Before(r.before) && f.offset >= r.removable(h.id) && !r.mayLack(h, f) {
			a.failf("offset %d of %v was %s before the restore point, and the log ends at %d", f.offset, h.name, f.how, end)
		}
	}
	if l := r.logs[h.id]; l != nil && l.entry != nil {
		h.returnTo(l.entry.LeaderEpoch, min(end, l.entry.End))
	}
	for _, w := range h.writes {
		txn := w.transaction
		if txn == nil || end == 0 && !exact {
			continue
		}
		late := txn.committed == "" || !txn.committedAt.Before(r.before)
		converted := tier == nil || w.highest < 0 || w.highest >= tier.End
		if (!exact || r.namesCoordinator(h.model, transactionsTopic, txn.id)) && (late || converted) {
			txn.inexact = true
		}
		if late {
			txn.committed = ""
		}
	}
}

// outcomes is the first evidence that a restored node has of each outcome of each transaction.
type outcomes struct {
	all             []*transaction
	visible, absent map[*transaction]string
}

func (o *outcomes) note(in map[*transaction]string, txn *transaction, evidence string) {
	if o.visible[txn] == "" && o.absent[txn] == "" {
		o.all = append(o.all, txn)
	}
	in[txn] = cmp.Or(in[txn], evidence)
}

// expectRestored compares all partitions that the restore has not named with the clients' history.
func (r *restorePoint) expectRestored(a *actor, reported map[kafka.TopicPartition]firn.RestoredPartition) {
	at := kgo.SeedBrokers(restoredAddress)
	found := &outcomes{visible: map[*transaction]string{}, absent: map[*transaction]string{}}
	for _, p := range a.allPartitions() {
		if r.isExact(p.history) {
			r.compare(a, p, reported[p.name].Start, a.readAll(p, false, at), a.readAll(p, true, at), found)
		}
	}
	a.model.mu.Lock()
	for _, txn := range found.all {
		switch visible, absent := found.visible[txn], found.absent[txn]; {
		case visible != "" && txn.mayCommit && absent == "", visible == "" && !r.committed[txn]: // it is whole or absent
		case a.excuse("inexact-transaction", txn.inexact || r.namesCoordinator(&a.model, transactionsTopic, txn.id)):
		case a.excuse("lost-transaction", txn.excused()):
		case visible != "" && !txn.mayCommit:
			a.failf("nobody has committed transaction %s, but %s is visible after a restore", txn.name, visible)
		case visible != "":
			a.failf("transaction %s is partial after a restore: %s is visible, and %s is not", txn.name, visible, absent)
		default:
			a.failf("transaction %s was committed before the restore point, but %s is not visible", txn.name, absent)
		}
	}
	l := a.pipeline
	exact := l != nil && !slices.ContainsFunc(l.all(), func(p *partition) bool { return !r.isExact(p.history) }) &&
		!slices.ContainsFunc(l.jobs(), func(j *job) bool {
			return r.namesCoordinator(&a.model, transactionsTopic, j.id) || r.namesCoordinator(&a.model, offsetsTopic, j.id)
		})
	a.model.mu.Unlock()
	if l != nil && !a.excuse("jobs-not-exact", !exact || r.rewound) && !l.mayHaveLost(a, r.taken.Add(doubtTimeout)) {
		l.expectExact(a, "the restored node", false, at)
	}
}

// compare checks one partition, which the restore has started at an offset. Retention may have run since.
func (r *restorePoint) compare(a *actor, p *partition, start int64, all, committed contents, found *outcomes) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	known, stored, visible, latest := r.logs[p.id], map[int64]content{}, map[int64]bool{}, map[string]int64{}
	for _, record := range dataIn(all) {
		stored[record.Offset] = contentOf(record)
	}
	for _, record := range dataIn(committed) {
		visible[record.Offset], latest[string(record.Key)] = true, record.Offset
		if w := p.writes[contentOf(record)]; w != nil && w.transaction != nil {
			found.note(found.visible, w.transaction, fmt.Sprintf("offset %d of %v", record.Offset, p))
		}
	}
	for _, f := range known.facts {
		got, present := stored[f.offset]
		replaceable := known.replaceable[f.offset]
		switch due := f.noted.Before(r.before); {
		case f.control:
		case f.offset < start && f.offset >= known.removable && !replaceable && f.transaction == nil &&
			!r.mayLack(p.history, f):
			a.failf("%v starts at %d after a restore, but nothing has removed offset %d", p, start, f.offset)
		case f.offset < max(all.start, committed.start):
		case present && got == f.content && (f.transaction == nil || visible[f.offset]):
		case !due && f.transaction == nil, r.mayLack(p.history, f):
		case present && got != f.content && due:
			a.failf("offset %d of %v was %s as %v, and a restore has %v", f.offset, p, f.how, f.write, got)
		case !present && replaceable && (latest[f.key] > f.offset || r.mayBeDeleted(p.history, f)):
		case f.transaction != nil && (present || !due || p.wasCompactedSince(f.sent())):
			found.note(found.absent, f.transaction, fmt.Sprintf("offset %d of %v", f.offset, p))
		case due:
			a.failf("offset %d of %v was %s as %v before the restore point, and is missing from [%d, %d)", f.offset, p,
				f.how, f.write, all.start, all.end)
		}
	}
}

// mayBeDeleted reports whether a compacted partition may have neither a record nor a later one with its key: an expired
// tombstone, a loss or an erasure has taken that. It needs the model's mutex.
func (r *restorePoint) mayBeDeleted(h *history, f *fact) bool {
	expired := r.taken.Add(h.model.ahead + h.model.behind - h.tombstones)
	return slices.ContainsFunc(h.byKey[f.key], func(w *write) bool {
		return w.tombstone && !w.sent().After(expired) && (w == f.write || h.mayFollow(w, f.offset))
	}) || h.model.excuse("erased-key", h.mayLackKey(f.key, f.offset)) ||
		h.model.excuse("lost-key", h.anyLoss(func(l *loss) bool { return !l.atPoint }) && h.lostKey(f.key, f.sent()))
}
