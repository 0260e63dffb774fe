//go:build integration

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
)

const restoredAddress = "restored:9092"

// backup is a copy of the bucket, with what a restore from it must bring back.
type backup struct {
	bucket  *objectstore.Memory
	cluster kafka.UUID
	logs    []remoteLog
	point   *restorePoint // nil if the bucket has none
	// The other fields are set if the cluster was quiet and its last checkpoint complete.
	configs map[string]map[string]string
	offsets map[groupPartition]int64
}

type remoteLog struct {
	placed
	records []storedRecord
	undone  bool // all of it was uploaded before an undo, perhaps as a last upload, which waits for no checkpoint
}

type groupPartition struct {
	group string
	kafka.TopicPartition
}

// restoreAtTheEnd restores a node from the bucket of the quiet cluster, with or without --rewind-groups.
func restoreAtTheEnd(a *actor) {
	a.on(probing, func(a *actor) {
		var b *backup
		a.within(retryTimeout, "a checkpoint has all topics, settings and committed offsets", func() (err error) {
			b, err = a.completeBackup()
			return err
		})
		a.restoreAndCompare(b, a.random.IntN(2) == 0)
	})
}

// restoreAtAnyTime restores a node from the bucket as it was at some instant of the storm.
func restoreAtAnyTime(a *actor) {
	taken := make(chan *backup, 1)
	a.work(func(a *actor) {
		time.Sleep(between(a.random, 5*a.session, 40*a.session))
		taken <- a.takeBackup()
	})
	a.on(probing, func(a *actor) {
		if b := <-taken; b != nil && (len(b.logs) > 0 || b.point != nil) {
			a.restoreAndCompare(b, a.random.IntN(2) == 0)
		}
	})
}

// takeBackup waits until the bucket has a complete newest checkpoint; laggingCopies restores buckets that lack one. It
// returns nil unless a node serves that has the newest metadata.
func (a *actor) takeBackup() *backup {
	for sleepAlone(time.Millisecond); a.faults.checkpointLost.Load(); {
		sleepAlone(a.session)
	}
	for _, n := range a.nodes() {
		process := n.serving()
		if process == nil || n.frozen() {
			continue
		}
		img := product.Inspect(process).Image()
		if img.Controller != n.brokerID() || img.Index < a.newestIndex() {
			continue
		}
		b := &backup{bucket: a.bucket.Clone(), cluster: img.ClusterID}
		b.point = a.restorePointIn(b.bucket, b.cluster)
		for _, p := range placedIn(img) {
			topic, _ := img.TopicInfo(p.topic)
			if p.Tier == nil || p.Tier.Segments == 0 {
				continue
			}
			remote, err := a.readRemote(process, p.id, 0)
			a.must(fmt.Sprint("read the remote part of ", p), err)
			records, err := remote.records()
			a.must(fmt.Sprint("read the remote part of ", p), err)
			b.logs = append(b.logs, remoteLog{p, records, p.Tier.EndEpoch < topic.FirstEpoch})
		}
		return b
	}
	return nil
}

// completeBackup returns an error until the newest checkpoint matches the cluster.
func (a *actor) completeBackup() (*backup, error) {
	time.Sleep(time.Second)
	offsets, err := a.committedOffsets()
	if err != nil {
		return nil, err
	}
	img := a.sample().image
	saved, err := checkpoint.Read(context.Background(), a.bucket, img.ClusterID)
	if err != nil {
		return nil, err
	}
	savedOffsets, configs := offsetsIn(saved, img), map[string]map[string]string{}
	if !maps.Equal(offsets, savedOffsets) {
		return nil, fmt.Errorf("groups have committed %v, and the checkpoint has %v", offsets, savedOffsets)
	}
	for topic := range img.TopicInfos() {
		if topic.Internal {
			continue
		}
		if there, _ := saved.Image().TopicInfoByID(topic.ID); there.PartitionCount != topic.PartitionCount ||
			!maps.Equal(there.Configs, topic.Configs) {
			return nil, fmt.Errorf("the cluster has %+v, and the checkpoint %+v", topic, there)
		}
		configs[topic.Name] = settings.SkipRegistryIDs(topic.Configs)
	}
	if err := a.pointIsCurrent(); err != nil {
		return nil, err
	}
	b := a.takeBackup()
	if b == nil {
		return nil, fmt.Errorf("the controller lacks index %d", img.Index)
	}
	b.configs, b.offsets = configs, offsets
	return b, nil
}

// offsetsIn returns the committed offsets of a checkpoint, and the start offsets of its share groups.
func offsetsIn(saved *checkpoint.Checkpoint, img *image.Image) map[groupPartition]int64 {
	offsets := map[groupPartition]int64{}
	for _, group := range saved.Groups {
		for _, share := range group.Shares {
			if topic, found := img.TopicInfoByID(share.ID); found {
				offsets[groupPartition{group.Name, kafka.TopicPartition{Topic: topic.Name, Partition: share.Partition}}] = max(share.Start, 0)
			}
		}
		for _, o := range group.Offsets {
			if topic, found := img.TopicInfo(o.Topic); found && !o.TopicID.IsZero() && o.TopicID != topic.ID {
				continue // it belongs to an earlier topic of that name, and must not come back
			}
			offsets[groupPartition{group.Name, kafka.TopicPartition{Topic: o.Topic, Partition: o.Partition}}] = o.Offset
		}
	}
	return offsets
}

func (a *actor) committedOffsets(options ...kgo.Opt) (map[groupPartition]int64, error) {
	admin := a.admin(options...)
	defer admin.Close()
	ctx, cancel := request()
	defer cancel()
	groups, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	offsets := map[groupPartition]int64{}
	for _, group := range groups.Groups() {
		if group == shareGroupName {
			if err := shareStarts(ctx, admin, offsets); err != nil {
				return nil, err
			}
			continue
		}
		fetched, err := admin.FetchOffsets(ctx, group)
		if err != nil {
			return nil, err
		}
		fetched.Each(func(o kadm.OffsetResponse) {
			offsets[groupPartition{group, kafka.TopicPartition{Topic: o.Topic, Partition: o.Partition}}] = o.At
		})
	}
	return offsets, nil
}

// restoreTarget returns an empty single node for a copy of the bucket. Compaction is off on it, and retention runs only
// in the partitions that wake it.
func (a *actor) restoreTarget(b *backup, extra ...string) (firn.Config, firn.Dependencies) {
	config, err := firn.LoadConfig(firn.Sources{Set: append([]string{
		"listeners=PLAINTEXT://" + restoredAddress, "firn.http.listener=restored:9644", "firn.data.dir=" + machine.DataDir,
		"firn.object.store=" + bucketURL, "firn.log.dirs.reserve.bytes=65536", "offsets.topic.num.partitions=1",
		"log.retention.check.interval.ms=86400000", "log.cleaner.enable=false", "firn.tier.merge.bytes=0",
		"firn.backup.interval.ms=0", "authorizer.class.name=", // the checkpoint may have ACLs
	}, extra...)})
	a.must("load the configuration of the restored node", err)
	disks := machine.NewDisks()
	a.network.Delay("restored", clientHost, lan)
	return config, firn.Dependencies{
		Logger: slog.New(slog.NewTextHandler(restoredLog{a.trace}, nil)), FS: disks.Files, PebbleFS: disks.Metadata(),
		Bucket: b.bucket, Network: a.network.Host("restored"),
	}
}

// startRestored restores a single node beside the cluster, and starts it.
func (a *actor) startRestored(b *backup, rewind bool, extra ...string) (*firn.Node, *firn.RestoreReport) {
	config, dependencies := a.restoreTarget(b, extra...)
	options := firn.RestoreOptions{Cluster: b.cluster, RewindGroups: rewind, Force: true, Drill: new(false)} // of a copy
	options.At = b.point.consent()
	if b.point != nil && a.random.IntN(3) == 0 {
		a.interruptConversion(config, dependencies, options)
	}
	report, err := firn.Restore(a.ended, config, dependencies, options)
	a.must("restore the cluster", err)
	if len(report.Damaged)+len(report.NotCommitted) > 0 {
		a.failf("the restore reports %+v", report)
	}
	b.point.takeVerdict(a, report)
	restored, err := firn.Start(a.ended, config, dependencies)
	a.must("start the restored node", err)
	return restored, report
}

func (a *actor) restoreAndCompare(b *backup, rewind bool) {
	saved, err := checkpoint.Read(context.Background(), b.bucket, b.cluster)
	a.must("read the checkpoint of the backup", err)
	restored, report := a.startRestored(b, rewind)
	ends := map[kafka.TopicPartition]firn.RestoredPartition{}
	for _, topic := range report.Topics {
		for _, p := range topic.Partitions {
			ends[kafka.TopicPartition{Topic: topic.Name, Partition: p.Partition}] = p
			a.reach(restoreFoundSegments, p.Found)
			configs := b.configs[topic.Name]
			if a.excuse("tiered-again", configs != nil && p.Segments > 0 && !settings.IsTiered(configs)) {
				b.configs[topic.Name] = maps.Clone(configs)
				b.configs[topic.Name]["remote.storage.enable"] = "true"
			}
		}
	}
	time.Sleep(time.Second) // hidden records that are due wake retention
	img := product.Inspect(restored).Image()
	for _, topic := range img.LinkTopics(linkName) {
		if topic.Link.Is(image.LinkCopying) {
			a.failf("the restored node copies %s instead of pausing its link", topic.Name)
		}
	}
	for _, log := range b.logs {
		// If the topic was brought back after the checkpoint, it is deleted again, and waits for another undo.
		_, deleted := img.Deleted(log.id.ID)
		deleted = deleted && a.observer.wasDeleted(log.id.ID.String())
		topic, _ := img.TopicInfo(log.topic)
		unsaved := log.undone && b.configs == nil && topic.ID != log.id.ID
		if !a.excuse("change-after-checkpoint", deleted || unsaved) &&
			!a.excuse("uploaded-after-disabling", uploadedAfterDisabling(saved, log)) {
			a.expectRestoredLog(b, log, ends[log.name()], a.retainedFrom(restored, log, ends[log.name()]))
		}
	}
	if b.point != nil {
		b.point.expectRestored(a, ends)
	}
	if b.configs != nil {
		for _, name := range slices.Sorted(maps.Keys(b.configs)) {
			if topic, found := img.TopicInfo(name); !found || !a.sameSettings(b.configs[name], topic.Configs) {
				a.failf("topic %s had the settings %v, and comes back as %+v", name, b.configs[name], topic)
			}
		}
		a.expectRestoredOffsets(b, report, img, ends)
	}
	a.must("stop the restored node", restored.Stop(context.Background()))
	a.reach(restoreRewound, len(report.Rewinds))
}

// sameSettings compares a topic's settings before and after a restore. If the cluster had not finished its upgrade, the
// restored node does, and makes the topics tiered that do not decide that themselves.
func (a *actor) sameSettings(before, after map[string]string) bool {
	const tiered = "remote.storage.enable"
	if before[tiered] == "" && a.newestImage().BrokerConfig(image.DefaultsName)["topics.tiered"] == "" {
		after = maps.Clone(after)
		delete(after, tiered)
	}
	return maps.Equal(before, after)
}

// uploadedAfterDisabling reports whether a partition got its remote segments after a checkpoint in which its tiered
// storage was disabled: by an upload that was in progress, or as the last upload of a deleted topic.
func uploadedAfterDisabling(saved *checkpoint.Checkpoint, log remoteLog) bool {
	return slices.ContainsFunc(saved.Topics, func(t checkpoint.Topic) bool {
		at := int(log.id.Partition)
		return t.ID == log.id.ID && !settings.IsTiered(t.Configs) &&
			(log.undone || at >= len(t.Partitions) || t.Partitions[at].Segments == 0)
	})
}

// restoredLog passes the log of the restored node to the run's log.
type restoredLog struct{ trace *trace }

func (l restoredLog) Write(line []byte) (int, error) {
	l.trace.logf("restored", "%s", bytes.TrimSpace(line))
	return len(line), nil
}

// retainedFrom returns the log start offset on a restored node, where retention may have run since the restore. Each
// record that it removed must have expired, or be followed by retention.bytes.
func (a *actor) retainedFrom(node *firn.Node, log remoteLog, restored firn.RestoredPartition) int64 {
	img := product.Inspect(node).Image()
	topic, _ := img.TopicInfoByID(log.id.ID)
	spec, found := img.PartitionByID(log.id)
	config, err := settings.ResolveTopic(topic.Configs, settings.NoBroker)
	if err != nil || !found || spec.Tier == nil {
		return 0
	}
	l, start := limitsOf(&config), spec.Tier.VisibleStart()
	kept := restored.Start
	if l.bytes >= 0 {
		now, _ := product.Inspect(node).Replica(log.id)
		markers := max(now.End-restored.End, 0) * content{}.size()
		a.model.mu.Lock()
		kept = a.model.historyByID[log.id].followedBy(l.bytes-markers, kept, restored.End)
		a.model.mu.Unlock()
	}
	for _, r := range log.records {
		expired := l.ms >= 0 && r.timestamp <= time.Now().UnixMilli()-l.ms
		if r.offset >= kept && r.offset < start && !expired {
			a.failf("%v starts at %d on the restored node, but its settings %+v keep %v", log.placed, start, l, r)
		}
	}
	return start
}

// expectRestoredLog reads a partition from the restored node. It may have more than the manifest had, since the log
// start offset and compaction are as of the checkpoint, and an upload may not have been committed yet.
func (a *actor) expectRestoredLog(b *backup, log remoteLog, restored firn.RestoredPartition, retained int64) {
	highest := log.Tier.VisibleStart()
	if a.has("undo-records") { // the checkpoint may hide what an undo has brought back since
		highest = max(highest, a.removableOf(log.id))
	}
	if b.point != nil { // it has the leader's log start offset, which may be ahead of the metadata or of an undo
		highest = max(highest, b.point.removable(log.id))
	}
	if restored.Start > log.Tier.VisibleStart() && !a.excuse("later-log-start", restored.Start <= highest) ||
		restored.End < log.Tier.End || len(restored.Damaged) > 0 {
		a.failf("%v comes back as %+v", log.placed, restored)
	}
	restored.Start = max(restored.Start, retained)
	from := map[string]map[int32]kgo.Offset{log.topic: {log.id.Partition: kgo.NewOffset().At(restored.Start)}}
	client := a.client(kgo.SeedBrokers(restoredAddress), kgo.KeepControlRecords(), kgo.ConsumePartitions(from),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	defer client.Close()
	read := contents{start: restored.Start}
	shown := slices.DeleteFunc(slices.Clone(log.records), func(r storedRecord) bool {
		return r.offset < restored.Start || a.mayBeErased(log.id, r)
	})
	for wanted := shown; len(wanted) > 0; {
		ctx, cancel := request()
		fetches := client.PollFetches(ctx)
		cancel()
		a.must(fmt.Sprintf("read %v from the restored node up to %v", log.placed, wanted[0]), fetches.Err())
		for _, got := range fetches.Records() {
			converted := b.point != nil && got.Attrs.IsControl() && kafka.LeaderEpoch(got.LeaderEpoch) > log.Epoch
			if got.Offset < restored.End && !converted { // the restore and the restored node may add markers
				read.end, read.records = got.Offset+1, append(read.records, got)
			}
			for len(wanted) > 0 && wanted[0].offset < got.Offset && wanted[0].offset >= restored.CheckpointEnd &&
				a.excuse("uncommitted-compaction", a.mayBeCompacted(log.id, wanted[0].offset)) {
				wanted = wanted[1:]
			}
			if len(wanted) == 0 || got.Offset < wanted[0].offset {
				continue
			}
			if want := wanted[0]; got.Offset != want.offset || string(got.Key) != want.key || string(got.Value) != want.value {
				a.failf("%v had %v, and the restored node has %.40q at offset %d", log.placed, want, got.Value, got.Offset)
			}
			wanted = wanted[1:]
		}
	}
	for _, p := range a.allPartitions() {
		if p.id == log.id {
			p.judge(a, read)
		}
	}
}

// mayBeCompacted reports whether a partition was compacted, and nothing in the model forbids the removal of a record.
func (a *actor) mayBeCompacted(id kafka.TopicIDPartition, offset int64) bool {
	a.model.mu.Lock()
	defer a.model.mu.Unlock()
	h := a.model.historyByID[id] // it outlasts a deleted topic
	if h == nil || h.compacted.IsZero() {
		return false
	}
	f := h.factAt(offset)
	return f == nil || f.transaction != nil || h.mayBeCompacted(offset) // judge decides whether it was aborted
}

// expectRestoredOffsets checks that each offset is back, moved to the end of its log at most, or as the report says.
// An offset in a linked topic must stay, since the link copies its records again. So must the position of an import,
// unless its topic comes back empty.
func (a *actor) expectRestoredOffsets(
	b *backup, report *firn.RestoreReport, img *image.Image, ends map[kafka.TopicPartition]firn.RestoredPartition,
) {
	want := map[groupPartition]int64{}
	for key, offset := range b.offsets {
		if topic, _ := img.TopicInfo(key.Topic); !topic.Linked() && !kafka.IsImportPosition(key.group) {
			offset = min(offset, ends[key.TopicPartition].End)
		}
		want[key] = offset
	}
	for _, moved := range report.Rewinds {
		key := groupPartition{moved.Group, kafka.TopicPartition{Topic: moved.Topic, Partition: moved.Partition}}
		if !report.GroupsRewound || moved.Restored > want[key] {
			a.failf("the restore has moved an offset forward, or without being asked: %+v", moved)
		}
		want[key] = moved.Restored
	}
	startsAgain := func(key groupPartition, _ int64) bool {
		topic, _ := img.Topic(key.Topic)
		return a.excuse("import-starts-again", kafka.IsImportPosition(key.group) && !topic.HasRemoteSegments())
	}
	maps.DeleteFunc(want, startsAgain)
	a.within(time.Minute, "the committed offsets are back", func() error {
		got, err := a.committedOffsets(kgo.SeedBrokers(restoredAddress))
		maps.DeleteFunc(got, startsAgain)
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("they are %v instead of %v", got, want)
		}
		return err
	})
}
