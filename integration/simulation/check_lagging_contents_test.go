//go:build integration

package simulation

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/verdict"
	"github.com/firnlog/firn/metastore/image"
	continuous "github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

// copiedLog is a partition that was restored from a lagging copy.
type copiedLog struct {
	*partition
	firn.RestoredPartition
	missing []segment.Key // the objects that the report names
	// emptyTail says that no batch has the log's last offsets, so that readers stay below the end until the first write.
	emptyTail bool
}

// isMissing reports whether the report names an object with an offset, and returns the end of that object.
func (l *copiedLog) isMissing(offset int64) (end int64, missing bool) {
	for _, key := range l.missing {
		if key.BaseOffset <= offset && offset < key.EndOffset {
			return key.EndOffset, true
		}
	}
	return 0, false
}

// nextMissing returns the first offset of the next object that the report names, or the end of the log.
func (l *copiedLog) nextMissing(offset int64) int64 {
	next := l.End
	for _, key := range l.missing {
		if key.BaseOffset > offset {
			next = min(next, key.BaseOffset)
		}
	}
	return next
}

// judgeContents reads the records and committed offsets of the restored node.
func (c *laggingCopy) judgeContents(a *actor, img *image.Image) {
	for _, t := range c.report.DeletedTopics {
		if !a.excuse("restored-as-deleted", a.observer.wasDeleted(t.ID)) && !c.lostShards(a) {
			a.failf("%s is restored as a deleted topic, but nobody has deleted it", t.Name)
		}
	}
	var point *restorePoint
	if c.point != nil {
		point = c.known.at(c.point)
		point.takeExceptions(c.report)
	}
	ends := map[kafka.TopicPartition]firn.RestoredPartition{}
	for _, t := range c.report.Topics {
		for _, p := range t.Partitions {
			ends[kafka.TopicPartition{Topic: t.Name, Partition: p.Partition}] = p
			if l := c.logOf(a, t, p); l != nil {
				now, _ := img.TopicInfo(t.Name)
				c.judgeReport(a, l, point, settings.IsTiered(now.Configs) && !t.TieredAgain)
				c.judgeLog(a, l)
				if l.emptyTail && point != nil {
					point.named[l.name] = true // its checks read up to the high watermark
				}
			}
		}
	}
	switch {
	case point != nil:
		for id, l := range point.logs { // a topic that is lost with a shard is named only if it had records
			_, restored := ends[l.name]
			if e := c.point.Entry(id); !restored && e != nil && e.Kind == continuous.Records && e.Start >= e.End &&
				c.lostShards(a) {
				point.named[l.name] = true
			}
		}
		point.expectRestored(a, ends)
		c.expectCommitAt(a, point, ends)
	case !c.lostShards(a):
		c.expectOffsetsOfCheckpoint(a, img, ends)
	}
}

func (c *laggingCopy) lostShards(a *actor) bool {
	return a.excuse("copy-lost-shard", len(c.report.LostShards) > 0)
}

// logOf returns nil for a topic that is not tiered, which is restored empty.
func (c *laggingCopy) logOf(a *actor, t firn.RestoredTopic, p firn.RestoredPartition) *copiedLog {
	if !t.Tiered {
		return nil
	}
	for id := range c.known.logs {
		if id.ID.String() != t.ID || id.Partition != p.Partition {
			continue
		}
		a.model.mu.Lock()
		defer a.model.mu.Unlock()
		h := a.model.historyByID[id]
		l := &copiedLog{RestoredPartition: p}
		l.partition = &partition{&topic{name: t.Name, id: kadm.TopicID(id.ID)}, p.Partition, h}
		for word := range strings.FieldsSeq(strings.Join(p.Damaged, " ")) {
			if key, err := segment.ParseKey(strings.TrimPrefix(strings.Trim(word, `:,"()`), "memory/")); err == nil {
				l.missing = append(l.missing, key)
			}
		}
		return l
	}
	a.failf("the restore reports %s-%d with the id %s, which the cluster never had", t.Name, p.Partition, t.ID)
	return nil
}

// judgeReport checks what the report says about a partition. tiered is false once the operator has begun to disable
// tiered storage, which gives up its records in the bucket.
func (c *laggingCopy) judgeReport(a *actor, l *copiedLog, point *restorePoint, tiered bool) {
	if len(l.Damaged) > 0 && !c.options.AllowDamaged {
		a.failf("a restore has accepted damage in %v without consent: %q", l.partition, l.Damaged)
	}
	for _, key := range l.missing {
		a.reach(copyDamaged, 1)
		if c.objects[key.String()] != nil {
			a.failf("the copy has %s, but the restore reports %q", key, l.Damaged)
		}
		from, to := max(key.BaseOffset, l.Start), min(key.EndOffset, l.End)
		listed := slices.ContainsFunc(l.Unreadable, func(r firn.RestoreRange) bool { return r.Start <= from && to <= r.End })
		if from < to && (l.CompleteUntil != "" || !listed || c.report.State != verdict.Damaged) {
			a.failf("%v lacks %s, but the restore is %s and reports %+v", l.partition, key, c.report.State,
				l.RestoredPartition)
		}
	}
	for _, r := range l.Unreadable {
		for offset := r.Start; offset < r.End; {
			var missing bool
			if offset, missing = l.isMissing(offset); !missing {
				a.failf("the restore lists %+v of %v as unreadable, but names only %q", r, l.partition, l.Damaged)
			}
		}
	}
	if point == nil || c.point.Entry(l.id) == nil {
		return
	}
	e := c.point.Entry(l.id)
	short := l.End < e.End && e.Start < e.End && !a.excuse("named-partition", e.Problem != "") &&
		!a.excuse("copy-while-disabling", !tiered)
	if short && !c.options.AllowDamaged {
		a.failf("a restore has cut %v at offset %d without consent, and its point has %+v", l.partition, l.End, *e)
	}
	if short && c.report.State == verdict.Whole {
		a.failf("%v ends at %d instead of %d, and the restore is whole", l.partition, l.End, e.End)
	}
	if (short || len(l.missing) > 0) && (c.report.Backup.Exact || !point.named[l.name]) {
		a.failf("%v comes back as %+v, and the restore calls it exact: %+v", l.partition, l.RestoredPartition,
			*c.report.Backup)
	}
}

// judgeLog reads all offsets of a partition that the report does not name. They must agree with the ledger, and have
// each record that the chosen checkpoint listed, so that compaction is as of that checkpoint.
func (c *laggingCopy) judgeLog(a *actor, l *copiedLog) {
	// A manifest whose shard is lost is rebuilt from the segments that the copy has, and the report says so.
	rebuilt := len(l.Damaged) > len(l.missing)
	known := c.known.logs[l.id]
	for _, f := range known.facts {
		_, named := l.isMissing(f.offset)
		if f.offset < l.Start && f.offset >= known.removable && !f.control && f.transaction == nil &&
			!known.replaceable[f.offset] && !named && !(rebuilt && c.lostShards(a)) {
			a.suspectUnless("lost-before-restore", func() bool { return l.lost(f.offset, f.at) },
				"%v starts at %d after a restore, but nothing has removed offset %d", l.partition, l.Start, f.offset)
		}
	}
	var ranges []contents
	client := a.rawClient(kgo.SeedBrokers(restoredAddress))
	defer client.Close()
	what := fmt.Sprintf("%v is read, which the restore reports as %+v", l.partition, l.RestoredPartition)
	a.within(time.Minute, what, func() (err error) {
		ranges, err = l.read(a, client)
		return err
	})
	stored := map[int64]*kgo.Record{}
	judged := slices.ContainsFunc(a.allPartitions(), func(p *partition) bool { return p.history == l.history }) ||
		len(known.facts) > 0 && a.isDeletable(l.history)
	for _, read := range ranges {
		for _, r := range read.records {
			stored[r.Offset] = r
		}
		c.expectErased(a, l, read)
		if judged {
			l.judge(a, c.withoutAddedMarkers(l, read))
		}
	}
	if !judged {
		c.expectArchived(a, l, ranges, stored)
	}
	if !c.lostShards(a) {
		c.expectListed(a, l, ranges[0].start, stored)
	}
}

// expectArchived is for a partition without a complete ledger. Its ranges must have the records that the original has
// written to its bucket at those offsets, and no others.
func (c *laggingCopy) expectArchived(a *actor, l *copiedLog, ranges []contents, stored map[int64]*kgo.Record) {
	archived := map[int64][]content{}
	var records record.Iterator
	a.eachStored(c.archive, l.id.ID, func(name string, partition int32, batches []byte) {
		for batch, rest, err := record.Next(batches); err == nil && partition == l.number; batch, rest, err = record.Next(rest) {
			for _ = records.Reset(batch); !batch.IsControl() && records.Next(); {
				r := records.Record()
				archived[records.Offset()] = append(archived[records.Offset()], content{key: string(r.Key), value: string(r.Value)})
			}
			a.must("decode "+name, records.Err())
		}
	})
	offsets := slices.Sorted(maps.Keys(archived))
	for _, read := range ranges {
		for _, r := range dataIn(read) {
			if !slices.Contains(archived[r.Offset], content{key: string(r.Key), value: string(r.Value)}) {
				a.failf("the restored node has %v at offset %d of %v, which the bucket never had", contentOf(r), r.Offset, l.partition)
			}
		}
		for _, offset := range offsets {
			if read.start <= offset && offset < read.end && stored[offset] == nil && !a.hasHoles(l.id.ID) &&
				!a.excuse("lost-before-restore", a.mayHaveLost(l.id)) {
				a.failf("the bucket had offset %d of %v, and the restored node lacks it", offset, l.partition)
			}
		}
	}
}

// isDeletable reports whether a history is that of a workload that deletes its topics, and keeps their ledgers.
func (s *simulation) isDeletable(h *history) bool {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return s.model.historyByID[h.id] == h &&
		(strings.HasPrefix(h.name.Topic, temporaryPrefix) || strings.HasPrefix(h.name.Topic, undonePrefix))
}

// read returns the ranges between the missing objects. The first starts at the log start offset, which retention may
// have raised since the restore.
func (l *copiedLog) read(a *actor, client *rawClient) ([]contents, error) {
	start, _, err := client.listOffset(l.partition, earliestOffset)
	if err != nil {
		return nil, err
	}
	ranges := []contents{{start: start, end: start}}
	for ranges[len(ranges)-1].end < l.End {
		last := &ranges[len(ranges)-1]
		if end, missing := l.isMissing(last.end); missing {
			ranges = append(ranges, contents{start: end, end: end})
			continue
		}
		got, err := client.fetch(a, l.partition, last.end, false, false)
		// A fetch skips offsets that compaction has emptied, and fails at the next object. The callers check that gap.
		if next := l.nextMissing(last.end); errors.Is(err, kerr.KafkaStorageError) && next < l.End {
			got.end, err = next, nil
		}
		if err != nil {
			return nil, fmt.Errorf("offset %d cannot be read: %w", last.end, err)
		}
		if got.end == last.end {
			if !a.excuse("copy-empty-tail", a.hasHoles(l.id.ID) && got.highWatermark == l.End) {
				return nil, fmt.Errorf("the node returns nothing at offset %d", last.end)
			}
			got.end, l.emptyTail = l.End, true // the callers check that gap too
		}
		last.end = min(got.end, l.End)
		last.records = append(last.records,
			slices.DeleteFunc(got.records, func(r *kgo.Record) bool { return r.Offset >= l.End })...)
	}
	return ranges, nil
}

// withoutAddedMarkers cuts a range before the markers with which the restore ends open transactions.
func (c *laggingCopy) withoutAddedMarkers(l *copiedLog, read contents) contents {
	if c.point == nil || c.point.Entry(l.id) == nil {
		return read
	}
	e := c.point.Entry(l.id)
	for i, r := range read.records {
		if r.Attrs.IsControl() && epochs.SkipsMargin(e.LeaderEpoch, kafka.LeaderEpoch(r.LeaderEpoch)) {
			read.end, read.records = r.Offset, read.records[:i]
			break
		}
	}
	return read
}

// expectErased fails the run if a record is back whose erasure a readable checkpoint shows as done.
func (c *laggingCopy) expectErased(a *actor, l *copiedLog, read contents) {
	for _, e := range a.orderedErasures() {
		for _, saved := range c.readable {
			for _, e.stored = range saved.Erasures {
				if e.stored.Digest != e.digest || e.topic != l.id.ID || !e.done() {
					continue
				}
				for _, r := range dataIn(read) {
					e.expectSpared(a, "the restored node", l.number, r.Offset, kafka.LeaderEpoch(r.LeaderEpoch), r.Key, r.Value)
				}
			}
		}
	}
}

// expectListed compares a partition from an offset on with the objects that the chosen checkpoint lists.
func (c *laggingCopy) expectListed(a *actor, l *copiedLog, from int64, stored map[int64]*kgo.Record) {
	if tier, _, _ := c.chosen.Items(l.id); tier == nil || tier.Segments == 0 {
		return
	}
	manifests := manifest.New(manifest.Options{Source: c.chosen, Bucket: c.archive, ClusterID: c.cluster, CacheBytes: 1 << 20})
	tree, err := manifests.Get(a.ended, l.id)
	a.must("read the manifest of "+l.String(), err)
	listed, err := readTree(c.archive, tree, from)
	a.must("read the segments of "+l.String(), err)
	records, err := listed.records()
	a.must("decode the segments of "+l.String(), err)
	for _, want := range records {
		got := stored[want.offset]
		if _, named := l.isMissing(want.offset); named || got == nil && c.mayBeErased(a, l.id, want) {
			continue
		}
		if got == nil || string(got.Key) != want.key || string(got.Value) != want.value {
			a.failf("%s lists %v of %v, and the restored node has %+v", c.chosen.Root.Key(), want, l.partition, got)
		}
	}
}

// mayBeErased reports whether a checkpoint of the copy has an erasure of a record, which the restored node continues.
func (c *laggingCopy) mayBeErased(a *actor, id kafka.TopicIDPartition, r storedRecord) bool {
	for _, e := range a.orderedErasures() {
		for _, saved := range c.roots {
			for _, stored := range saved.Erasures {
				if stored.Digest == e.digest && e.names(stored, id, r.offset, r.key, r.tombstone) {
					return true
				}
			}
		}
	}
	return false
}

// expectOffsetsOfCheckpoint is for a restore without a point.
func (c *laggingCopy) expectOffsetsOfCheckpoint(
	a *actor, img *image.Image, ends map[kafka.TopicPartition]firn.RestoredPartition,
) {
	offsets := offsetsIn(c.chosen, c.chosen.Image())
	maps.DeleteFunc(offsets, func(key groupPartition, _ int64) bool { // the topic has been deleted since
		then, _ := c.chosen.Image().TopicInfo(key.Topic)
		return !slices.ContainsFunc(c.readable[0].Topics, func(t checkpoint.Topic) bool { return t.ID == then.ID })
	})
	for _, deleted := range c.chosen.Deleted {
		now, undone := c.readable[0].Image().TopicInfoByID(deleted.Topic.ID)
		for _, group := range deleted.Groups {
			for _, o := range group.Offsets {
				if undone {
					offsets[groupPartition{group.Name, kafka.TopicPartition{Topic: now.Name, Partition: o.Partition}}] = o.Offset
				}
			}
		}
	}
	for key := range maps.Clone(offsets) { // a share group gets a state in all partitions of its topics
		topic, _ := img.TopicInfo(key.Topic)
		for key.Partition = 0; key.group == shareGroupName && key.Partition < topic.PartitionCount; key.Partition++ {
			if _, found := offsets[key]; !found {
				offsets[key] = 0
			}
		}
	}
	a.expectRestoredOffsets(&backup{offsets: offsets}, c.report, img, ends)
}

// expectCommitAt checks that the committer's offset is that of the restore point, or else the end of its partition.
func (c *laggingCopy) expectCommitAt(a *actor, point *restorePoint, ends map[kafka.TopicPartition]firn.RestoredPartition) {
	p, restored := ends[kafka.TopicPartition{Topic: a.sharedTopics()[0].name}]
	named := slices.ContainsFunc(c.report.Backup.Inexact, func(p firn.InexactPartition) bool { return p.Topic == offsetsTopic })
	if a.committer == nil || !restored || a.excuse("named-partition", named) {
		return
	}
	written := c.changes.writtenAt(c.pointKey())
	least, most := commit{offset: -1}, commit{offset: -1}
	for _, sent := range a.committer.commits {
		if !sent.acknowledged.IsZero() && sent.acknowledged.Before(point.before) {
			least = sent
		}
		if !sent.sent.After(written) {
			most = sent
		}
	}
	admin := a.admin(kgo.SeedBrokers(restoredAddress))
	defer admin.Close()
	var got int64
	a.within(time.Minute, "the committed offset is fetched", func() (err error) {
		got, err = fetchOffset(a, admin, committerGroup)
		return err
	})
	if got < min(least.offset, p.End) || got > most.offset {
		a.suspectGroup(committerGroup, least.sent, "offset %d was committed before the restore point, %d perhaps, and %d "+
			"is restored for a log that ends at %d", least.offset, most.offset, got, p.End)
	}
}
