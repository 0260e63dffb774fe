//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
	product "github.com/firnlog/firn/node"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// erasedOffsets is the end of the offsets that an erasure lists.
const erasedOffsets = 300

// ownerField is the field in which a record that is no tombstone repeats its key.
const ownerField = "value:owner.id"

// erasure is an order that was sent. The model's mutex guards stored.
type erasure struct {
	topic  kafka.TopicID
	lines  map[string]bool // keys, or partition:offset
	digest string
	stored *image.Erasure // in the newest image that has it
}

// names reports whether a record is listed, and below the high watermark of the order.
func (e *erasure) names(stored *image.Erasure, id kafka.TopicIDPartition, offset int64, key string, tombstone bool) bool {
	return stored != nil && id.ID == e.topic && int(id.Partition) < len(stored.Partitions) &&
		offset < stored.Partitions[id.Partition].End && (stored.Terms == nil || !tombstone) &&
		(e.lines[key] || stored.ByOffset && e.lines[fmt.Sprint(id.Partition, ":", offset)])
}

// setBack takes an erasure back to the state that a checkpoint has. It needs the model's mutex.
func (e *erasure) setBack(saved *checkpoint.Checkpoint) {
	if e.stored == nil {
		return
	}
	at := slices.IndexFunc(saved.Erasures, func(stored *image.Erasure) bool { return stored.Digest == e.digest })
	e.stored = nil
	if at >= 0 {
		e.stored = saved.Erasures[at]
	}
}

// followErasures needs mu.
func (m *model) followErasures(img *image.Image) {
	for _, e := range m.erasures {
		for _, stored := range img.Erasures {
			if stored.Digest == e.digest {
				e.stored = stored
			}
		}
	}
}

// mayBeErased needs mu.
func (m *model) mayBeErased(id kafka.TopicIDPartition, offset int64, key string, tombstone bool) bool {
	for _, e := range m.erasures {
		if e.names(e.stored, id, offset, key, tombstone) {
			return true
		}
	}
	return false
}

// mayLackKey reports whether an erasure may have removed the latest record of a key, at an offset or above. It needs mu.
func (h *history) mayLackKey(key string, offset int64) bool {
	end := min(max(h.highestEnd, h.end()), max(offset+1, erasedOffsets))
	for ; len(h.model.erasures) > 0 && offset < end; offset++ {
		f := h.factAt(offset)
		if (f == nil || f.key == key) && h.model.mayBeErased(h.id, offset, key, f != nil && f.tombstone) {
			return true
		}
	}
	return false
}

// versionedBucket keeps deleted objects as old versions. As a feature, it runs before any workload takes the bucket.
func versionedBucket(a *actor) { a.bucket = objectstore.NewVersionedMemory() }

// eraseRecords erases keys, fields and offsets that the other workloads write, also in topics that are deleted and
// brought back. The ledgers allow exactly these records to be missing.
func eraseRecords(a *actor) {
	a.work(func(a *actor) {
		for started := 0; started < 6 && !a.over(); {
			time.Sleep(upTo(a.random, 8*a.session))
			through := oneOf(a.random, a.nodes()...)
			if process := through.serving(); process != nil && !through.frozen() && orderErasure(a, product.Inspect(process)) {
				started++
			}
		}
	})
}

func orderErasure(a *actor, through product.Inspector) bool {
	topic, found := through.Image().Topic(oneOf(a.random, a.sharedTopics()...).name)
	for other := range through.Image().Topics() {
		linked := other.Link != nil && !a.has("link-loss") // after an erasure, a topic cannot be copied again
		if (linked || strings.HasPrefix(other.Name, undonePrefix)) && a.random.IntN(4) == 0 {
			topic = other
		}
	}
	if !found {
		return false
	}
	e, file := &erasure{topic: topic.ID, lines: map[string]bool{}}, ""
	format := oneOf(a.random, keylist.Text, keylist.Text, keylist.Offsets)
	for range oneOf(a.random, 1, 3, 30) {
		line := fmt.Sprint(modelKey, a.random.IntN(oneOf(a.random, 8, 8, 100)))
		if format == keylist.Offsets {
			partition, end := a.random.IntN(len(topic.Partitions)), int64(5) // an offset beyond the log is refused
			if tier := topic.Partitions[partition].Tier; tier != nil {
				end += tier.End
			}
			line = fmt.Sprint(partition, ":", a.random.Int64N(min(end, erasedOffsets)))
		}
		e.lines[line], file = true, file+line+"\n"
	}
	list, proof, err := keylist.Read(strings.NewReader(file), format, nil)
	if format == keylist.Text && a.random.IntN(2) == 0 {
		list, proof, err = keylist.ReadValues(strings.NewReader(file), format, []string{ownerField}, "")
	}
	a.must("read the key list", err)
	a.model.mu.Lock()
	e.digest, a.model.erasures = proof.Digest, append(a.model.erasures, e)
	a.model.mu.Unlock()
	ctx, cancel := request()
	defer cancel()
	_, err = through.Eraser().Start(ctx, erase.Request{
		Topic: topic.Name, List: list, Digest: proof.Digest, Undecodable: erase.KeepUndecodable, AllowNoMatch: true,
	})
	a.tracef("ordered the erasure of %q %v from %s: %v", file, list.Terms(), topic.Name, err)
	return err == nil
}

// orderedErasures returns copies of all erasures that were sent.
func (s *simulation) orderedErasures() (all []erasure) {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	for _, e := range s.model.erasures {
		all = append(all, *e)
	}
	return all
}

// storedErasures returns copies of the erasures that the metadata has had.
func (s *simulation) storedErasures() []erasure {
	return slices.DeleteFunc(s.orderedErasures(), func(e erasure) bool { return e.stored == nil })
}

// hasHoles reports whether compaction or an erasure may have removed records from the middle of a topic.
func (s *simulation) hasHoles(topic kafka.TopicID) bool {
	for _, e := range s.storedErasures() {
		if e.topic == topic {
			return true
		}
	}
	return s.observer.wasCompacted(topic)
}

// mayBeErased is that of the model, for a caller that does not hold its mutex.
func (s *simulation) mayBeErased(id kafka.TopicIDPartition, r storedRecord) bool {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	return s.model.mayBeErased(id, r.offset, r.key, r.tombstone)
}
