//go:build integration

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	continuous "github.com/firnlog/firn/tiering/backup"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	erasedInStorm     = "an erasure removed records and was done while faults lasted"
	erasedByField     = "an erasure by field removed records"
	erasedAfterBackup = "a restored cluster finished an erasure"
	backupSearched    = "a backup object was searched for erased records"
)

// erasedRecords checks that every erasure finishes. From then on, none of its records may be in an object version, in a
// file of a broker that the receipt lists, or in a response.
func erasedRecords(a *actor) {
	searched := map[string]bool{}
	a.every(200*time.Millisecond, func(a *actor) {
		for _, e := range a.storedErasures() {
			if e.done() && !searched[e.digest] {
				searched[e.digest] = true
				e.searchEverywhere(a)
				if !a.since(healing) && erase.Describe(image.Empty(), e.stored).Records > 0 {
					a.reach(erasedInStorm, 1)
				}
				if e.stored.Terms != nil && erase.Describe(image.Empty(), e.stored).Records > 0 {
					a.reach(erasedByField, 1)
				}
			}
		}
	})
	a.work(readErased)
	a.on(settling, func(a *actor) { a.finishErasures(func() *image.Image { return a.awaitWhole().image }) })
	a.on(probing, func(a *actor) {
		for _, e := range a.storedErasures() {
			if e.done() {
				e.searchEverywhere(a)
			}
		}
	})
}

// awaitsPausedLink reports whether an erasure asks the operator to resume a link that a restore has paused.
func awaitsPausedLink(img *image.Image, e *image.Erasure) bool {
	topic, _ := img.TopicInfoByID(e.TopicID)
	return topic.Link.Is(image.LinkPaused) && slices.ContainsFunc(erase.Describe(img, e).Waiting, func(reason string) bool {
		return strings.Contains(reason, "firn link resume")
	})
}

func (e erasure) done() bool { return e.stored.Stage == image.ErasureDone }

// finishErasures ends the holds that pause erasures, and waits for all whose topics are not deleted.
func (a *actor) finishErasures(current func() *image.Image, options ...kgo.Opt) {
	admin := a.admin(options...)
	defer admin.Close()
	a.within(a.afterCleanup(2*retryTimeout), "all erasures are done", func() error {
		img := current()
		for _, e := range img.Erasures {
			if topic, _ := img.TopicInfoByID(e.TopicID); e.Stage != image.ErasureDone && settings.IsHeld(topic.Configs) {
				_ = a.alterTopic(admin, topic.Name, []string{"firn.hold=false"}) // the next attempt repeats it
			}
			if _, deleted := img.Deleted(e.TopicID); e.Stage != image.ErasureDone &&
				!a.excuse("erasure-of-deleted-topic", deleted) && !a.excuse("erasure-of-paused-link", awaitsPausedLink(img, e)) {
				a.deleteLostRecords(erase.Describe(img, e).Waiting)
				return fmt.Errorf("the erasure in %s is %v: %q", e.Topic, e.Stage, erase.Describe(img, e).Waiting)
			}
		}
		return nil
	})
}

// deleteLostRecords deletes the corrupt logs that an erasure waits for, if brokers keep them for their lost records.
func (a *actor) deleteLostRecords(waiting []string) {
	for _, reason := range waiting {
		var id kafka.BrokerID
		var segment string
		if _, err := fmt.Sscanf(reason, "waiting for broker %d: %s", &id, &segment); err != nil {
			continue
		}
		if directory := path.Dir(segment); a.mayHoldLostRecords(path.Base(directory)) {
			a.tracef("deletes %s of broker %d: %v", directory, id, a.nodeOf(id).files().RemoveAll(directory))
		}
	}
}

func readErased(a *actor) {
	client := a.rawClient()
	defer client.Close()
	for ; !a.over(); time.Sleep(upTo(a.random, 3*a.session)) {
		p := oneOf(a.random, a.sharedPartitions()...)
		done := slices.DeleteFunc(a.storedErasures(), func(e erasure) bool { return !e.done() || e.topic != p.id.ID })
		if len(done) == 0 {
			continue
		}
		read, _ := client.scan(a, p, false) // a part will do
		for _, e := range done {
			for _, r := range read.records {
				if !r.Attrs.IsControl() {
					e.expectSpared(a, "a response", p.number, r.Offset, kafka.LeaderEpoch(r.LeaderEpoch), r.Key, r.Value)
				}
			}
		}
	}
}

// expectSpared fails the run if a record that was found should have been erased.
func (e erasure) expectSpared(a *actor, where string, partition int32, offset int64, epoch kafka.LeaderEpoch,
	key, value []byte,
) {
	id := kafka.TopicIDPartition{ID: e.topic, Partition: partition}
	if e.names(e.stored, id, offset, string(key), value == nil) &&
		!a.excuse("erased-offset-reused", epoch > e.stored.Partitions[partition].Epoch) {
		a.failf("erasure %s is done, but %s has %q at offset %d of %s-%d", e.stored.ID.Hex(), where, key, offset,
			e.stored.Topic, partition)
	}
}

func (e erasure) search(a *actor, where string, partition int32, data []byte) {
	var records record.Iterator
	id := kafka.TopicIDPartition{ID: e.topic, Partition: partition}
	for batch, rest, err := record.Next(data); err == nil; batch, rest, err = record.Next(rest) {
		if batch.IsControl() {
			continue
		}
		intact := batch.VerifyCRC() == nil
		for _ = records.Reset(batch); records.Next(); {
			// Damage can make another record look like an erased one.
			if r := records.Record(); intact || a.isUnaltered(id, records.Offset(), r.Key, r.Value) {
				e.expectSpared(a, where, partition, records.Offset(), batch.LeaderEpoch(), r.Key, r.Value)
			}
		}
	}
}

// isUnaltered reports whether the ledger has a record at an offset.
func (s *simulation) isUnaltered(id kafka.TopicIDPartition, offset int64, key, value []byte) bool {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	h := s.model.historyByID[id]
	if h == nil {
		return false
	}
	f := h.factAt(offset)
	return f != nil && f.key == string(key) && f.value == string(value)
}

func (e erasure) searchEverywhere(a *actor) {
	e.searchBucket(a, a.bucket)
	for _, n := range a.brokers() {
		config, err := n.config()
		a.must("load the configuration", err)
		disks, _ := n.current()
		for _, dir := range config.LogDirs {
			if !a.excuse("unconfirmed-broker", e.stored.Node(n.brokerID()).Confirmed != image.ErasureConfirming) {
				e.searchDirectory(a, n, disks.Files, dir)
			}
		}
	}
}

// searchDirectory ignores errors, since the broker deletes files meanwhile.
func (e erasure) searchDirectory(a *actor, n *node, files vfs.FS, dir string) {
	folders, _ := files.List(dir)
	for _, folder := range folders {
		if owner, _ := vfs.ReadFile(files, path.Join(dir, folder, "partition.metadata")); !bytes.Contains(owner, []byte(e.topic.String())) {
			continue
		}
		var partition int32
		plain, _, _ := strings.Cut(folder, ".")
		_, err := fmt.Sscan(plain[strings.LastIndexByte(plain, '-')+1:], &partition)
		a.must("find the partition of "+folder, err)
		names, _ := files.List(path.Join(dir, folder))
		for _, name := range names {
			if file := path.Join(dir, folder, name); strings.Contains(name, ".log") {
				data, _ := vfs.ReadFile(files, file)
				e.search(a, fmt.Sprint(n, ":", file), partition, data)
			}
		}
	}
}

func (e erasure) searchBucket(a *actor, bucket *objectstore.Memory) {
	for name := range bucket.AllVersions() {
		if name == e.stored.KeyList {
			a.failf("the erasure is done, but %s is left", name)
		}
	}
	a.eachStored(bucket, e.topic, func(name string, partition int32, batches []byte) {
		e.search(a, name, partition, batches)
		if isBackupObject(name) {
			a.reach(backupSearched, 1)
		}
	})
}

func isBackupObject(name string) bool { return strings.Contains(name, "/backup/records/") }

// eachStored visits the batches of a topic in all versions of a bucket's segments and backup objects.
func (a *actor) eachStored(bucket *objectstore.Memory, topic kafka.TopicID,
	visit func(name string, partition int32, batches []byte),
) {
	codec := segment.NewCodec(nil)
	for name, object := range bucket.AllVersions() {
		if isBackupObject(name) {
			unpacked, err := continuous.Inspect(a.ended, object)
			a.must("unpack "+name, err)
			for i, part := range unpacked.Parts {
				if part.Partition.ID == topic {
					visit(name, part.Partition.Partition, unpacked.Data[i])
				}
			}
		}
		key, err := segment.ParseKey(name)
		if err != nil || key.Kind != segment.KindSegment || key.Partition.ID != topic {
			continue
		}
		tail, err := segment.Verify(context.Background(), bytes.NewReader(object), int64(len(object)))
		a.must("verify "+name, err)
		data, err := io.ReadAll(io.NewSectionReader(codec.Data(context.Background(), bytes.NewReader(object), tail), 0, tail.DataBytes))
		a.must("unpack "+name, err)
		visit(name, key.Partition.Partition, data)
	}
}

// erasuresRestored restores the bucket as it was during an erasure. The restored node must finish every erasure that
// had removed a record by then.
func erasuresRestored(a *actor) {
	var b *backup
	var begun []erasure
	stage := image.ErasureStage(a.random.IntN(int(image.ErasureDone) + 1))
	a.work(func(a *actor) {
		for ; b == nil && !a.over(); time.Sleep(50 * time.Millisecond) {
			begun = slices.DeleteFunc(a.storedErasures(), func(e erasure) bool {
				return erase.Describe(image.Empty(), e.stored).Records == 0
			})
			if slices.ContainsFunc(begun, func(e erasure) bool { return e.stored.Stage >= stage }) {
				b = a.takeBackup()
			}
		}
	})
	a.on(probing, func(a *actor) {
		if b == nil {
			return
		}
		restored, _ := a.startRestored(b, false, "firn.tier.gc.grace.ms=0")
		a.finishErasures(product.Inspect(restored).Image, kgo.SeedBrokers(restoredAddress))
		for _, e := range begun {
			var found bool
			if e.stored, found = product.Inspect(restored).Image().Erasure(e.stored.ID); !found {
				a.failf("the restored node does not know the erasure of %v", e.lines)
			}
			if e.done() {
				e.searchBucket(a, b.bucket)
				a.reach(erasedAfterBackup, 1)
			}
		}
		a.must("stop the restored node", restored.Stop(context.Background()))
	})
}
