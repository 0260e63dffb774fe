package backup

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/system/watchdog"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// A leader that lacks records of its backup makes that backup start again. The controller first sets those records
// aside: it copies them to backup objects of their own, which no restore point lists. Their keys are all the state.

// asideName starts the name of such an object under recordsPrefix. Release 0.8 takes it for an unused object that is
// older than any erasure, and so deletes it instead of leaving erased records behind.
const asideName = "00000000000000000000-00000000000000000000-aside_"

// asideBytes is how many bytes of batches the controller collects before it writes them.
const asideBytes = 16 << 20

// Aside describes an object with backed-up records that the leader of their partition lacks.
type Aside struct {
	Key       string
	Partition kafka.TopicIDPartition
	From, To  int64
	AtMs      int64 // the time of the last restore point that had them
}

func (f Location) asideKey(a Aside) string {
	return fmt.Sprintf("%s%s%s_%d_%d_%d_%d", f.prefix(recordsPrefix), asideName, a.Partition.ID.Hex(),
		a.Partition.Partition, a.From, a.To, a.AtMs)
}

// ParseAside decodes the key of an object that was set aside. It returns false for any other key.
func ParseAside(key string) (Aside, bool) {
	_, name, found := strings.Cut(key, recordsPrefix+asideName)
	if !found {
		return Aside{}, false
	}
	a := Aside{Key: key}
	var topic []byte
	_, err := fmt.Sscanf(name, "%32x_%d_%d_%d_%d", &topic, &a.Partition.Partition, &a.From, &a.To, &a.AtMs)
	copied := copy(a.Partition.ID[:], topic)
	return a, err == nil && copied == len(a.Partition.ID)
}

// hasExpired reports whether the topic's retention has passed the records, by their age or by their offsets.
func (a Aside) hasExpired(img *image.Image, layers settings.BrokerLayers, now time.Time) bool {
	partition, found := img.PartitionByID(a.Partition)
	if !found {
		return !img.Retains(a.Partition.ID)
	}
	topic, _ := img.TopicInfoByID(a.Partition.ID)
	cfg, err := settings.ResolveTopic(topic.Configs, layers.Lookup)
	if err != nil || cfg.Hold {
		return false
	}
	tooOld := cfg.CleanupDelete && cfg.RetentionMs >= 0 && now.UnixMilli()-a.AtMs > cfg.RetentionMs
	return tooOld || partition.Tier != nil && partition.Tier.Start >= a.To
}

// divergence describes the log of a leader that does not continue its backup.
type divergence struct {
	Epochs epochs.History
	End    int64
}

// lacks reports whether the log lacks a batch. It returns false for offsets that the log has deleted.
func (d *divergence) lacks(batch record.Batch) bool {
	epoch := d.Epochs.At(batch.LastOffset())
	return batch.NextOffset() > d.End || epoch != kafka.NoLeaderEpoch && epoch != batch.LeaderEpoch()
}

// setAside copies the backed-up records that the leaders lack, and returns the copies that the ledger may take in. If
// it fails, the diverged partitions keep their entries, and the next round tries again.
func (r *round) setAside(ctx context.Context, copies []progress) []progress {
	leaders := map[kafka.TopicIDPartition]*divergence{}
	for _, c := range copies {
		if c.Diverged != nil {
			leaders[c.Partition] = c.Diverged
		}
	}
	if len(leaders) == 0 {
		return copies
	}
	w := &asideWriter{
		controller: r.controller, leaders: leaders, atMs: map[kafka.TopicIDPartition]int64{},
		drafts: map[kafka.TopicIDPartition]*asideDraft{},
	}
	err := w.run(ctx, r.at)
	if err == nil {
		return copies
	}
	for id := range leaders {
		r.problems[id] = "failed to set aside the records that its leader lacks: " + err.Error()
	}
	return slices.DeleteFunc(copies, func(c progress) bool { return c.Diverged != nil })
}

// asideWriter sets aside the records of one round.
type asideWriter struct {
	*controller
	leaders map[kafka.TopicIDPartition]*divergence
	atMs    map[kafka.TopicIDPartition]int64
	drafts  map[kafka.TopicIDPartition]*asideDraft
	bytes   int // in drafts
}

type asideDraft struct {
	Aside
	data []byte
}

func (w *asideWriter) run(ctx context.Context, nowMs int64) error {
	ctx, cancel := watchdog.WithTimeout(objectstore.WithFlow(ctx, copying{}), uploadTimeout)
	defer cancel()
	from := map[kafka.TopicIDPartition]int64{}
	w.mu.Lock()
	point := w.ledger.point()
	for id := range w.leaders {
		if e := w.ledger.entries[id]; e != nil {
			from[id], w.atMs[id] = e.From, e.At
			if e.At == 0 { // only failed rounds have copied its records
				w.atMs[id] = nowMs
			}
		}
	}
	w.mu.Unlock()
	err := w.location.Read(ctx, point, from, Reader{
		Part: func(part Part, data []byte) error { return w.add(ctx, part.Partition, data) },
		Damage: func(damage *DamageError) error {
			w.options.Logger.Error("failed to read an object of the backup, which may have records that a leader lacks",
				"err", damage)
			return nil
		},
	})
	if err != nil {
		return err
	}
	return w.flush(ctx)
}

func (w *asideWriter) add(ctx context.Context, id kafka.TopicIDPartition, data []byte) error {
	watchdog.Progress(ctx)
	for len(data) > 0 {
		batch, rest, err := record.Next(data)
		if err != nil {
			return err
		}
		data = rest
		if !w.leaders[id].lacks(batch) {
			continue
		}
		d := w.drafts[id]
		if d == nil {
			d = &asideDraft{Aside: Aside{Partition: id, From: batch.BaseOffset(), AtMs: w.atMs[id]}}
			w.drafts[id] = d
		}
		d.To, d.data = batch.NextOffset(), append(d.data, batch...)
		w.bytes += len(batch)
	}
	if w.bytes < asideBytes {
		return nil
	}
	return w.flush(ctx)
}

// flush writes an object for each partition. A repeated attempt writes the same keys.
func (w *asideWriter) flush(ctx context.Context) error {
	drafts := slices.SortedFunc(maps.Values(w.drafts), func(a, b *asideDraft) int {
		return comparePartitions(a.Partition, b.Partition)
	})
	clear(w.drafts)
	w.bytes = 0
	put := func(ctx context.Context, d *asideDraft) (Aside, error) {
		part := Part{
			Partition: d.Partition, From: d.From, To: d.To, plain: len(d.data), stored: len(d.data),
			checksum: crc32.Checksum(d.data, castagnoli),
		}
		object := seal(command.AppendList(d.data, []Part{part}, appendPart), segment.KindBackup, len(d.data))
		d.Key = w.location.asideKey(d.Aside)
		return d.Aside, w.location.put(ctx, d.Key, object)
	}
	window := limit.Window[*asideDraft]{Items: objectstore.MaxRequests}
	for a, err := range limit.Ordered(ctx, window, limit.Each(drafts), put) {
		if err != nil {
			return err
		}
		watchdog.Progress(ctx)
		topic, _ := w.options.Metadata.Image().TopicInfoByID(a.Partition.ID)
		w.options.Logger.Warn("set aside records of the backup that the leader of their partition lacks",
			"partition", kafka.TopicPartition{Topic: topic.Name, Partition: a.Partition.Partition}.String(),
			"from", a.From, "to", a.To, "object", a.Key)
		w.mu.Lock()
		w.aside[a.Key] = a
		w.mu.Unlock()
	}
	return nil
}

// keptAside returns the objects that are set aside, in the order of their keys. The caller must hold mu.
func (c *controller) keptAside() []Aside {
	return slices.SortedFunc(maps.Values(c.aside), func(a, b Aside) int { return strings.Compare(a.Key, b.Key) })
}

// followAside updates c.aside from a listing. known is what it had before the listing began. The caller must hold mu.
func (c *controller) followAside(known []Aside, objects []listed) {
	for _, a := range known {
		delete(c.aside, a.Key)
	}
	img := c.options.Metadata.Image()
	for _, l := range objects {
		if a, isAside := ParseAside(l.Key); isAside && !a.hasExpired(img, c.options.Layers(img), c.options.Now()) {
			c.aside[a.Key] = a
		}
	}
}

// eraseAside deletes what is set aside of a topic, and of the topics that are gone.
func (s *Service) eraseAside(ctx context.Context, f Location, topic kafka.TopicID) error {
	objects, err := f.list(ctx, recordsPrefix+asideName)
	var keys []string
	for _, l := range objects {
		a, _ := ParseAside(l.Key)
		if a.Partition.ID == topic || !s.options.Metadata.Image().Retains(a.Partition.ID) {
			keys = append(keys, l.Key)
		}
	}
	if err != nil || len(keys) == 0 {
		return err
	}
	if err := s.options.Owns(ctx); err != nil {
		return err
	}
	defer s.Verify() // so that Status no longer lists them
	return f.Bucket.Delete(ctx, keys...)
}
