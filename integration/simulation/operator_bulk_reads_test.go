//go:build integration

package simulation

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
)

// bulkReads pins tiered topics and reads them from the bucket. Until a pin ends, its objects must stay as they are,
// whatever retention, compaction and merges do.
func bulkReads(a *actor) {
	a.work(func(a *actor) {
		for ; a.operating(); time.Sleep(upTo(a.random, 4*time.Second)) {
			tiered := slices.DeleteFunc(a.placements(), func(p placement) bool { return p.Tier == nil })
			if len(tiered) > 0 {
				readPinned(a, oneOf(a.random, tiered...).name.Topic)
			}
		}
	})
	a.on(settling, func(a *actor) { // a request without a response may have left a pin
		a.within(time.Minute, "all pins end", func() error {
			var pins view.Pins
			n := oneOf(a.random, a.brokers()...)
			err := a.call(n, http.MethodGet, view.PathPins, "", &pins)
			for _, pin := range pins.Pins {
				err = errors.Join(errors.New("a pin is left"), a.call(n, http.MethodDelete, view.PathPins+"/"+pin.ID, "", nil))
			}
			return err
		})
	})
}

func readPinned(a *actor, topic string) {
	var pin view.Pin
	asked, generation := time.Now(), a.faults.setbacks.Load()
	body := fmt.Sprintf(`{"topic":%q}`, topic)
	if a.call(oneOf(a.random, a.brokers()...), http.MethodPost, view.PathPins, body, &pin) != nil {
		return
	}
	a.tracef("pinned %s", topic)
	snapshot, committed := snapshotOf(a, pin), a.random.IntN(2) == 0
	first := readSnapshot(a, snapshot, committed)
	time.Sleep(upTo(a.random, 20*time.Second))
	a.awaitActivity()
	if time.Since(asked) >= time.Duration(pin.LeaseMs)*time.Millisecond {
		return // the pin has expired
	}
	if a.excuse("pin-after-disaster", a.faults.setbacks.Load() != generation) {
		return
	}
	if second := readSnapshot(a, snapshot, committed); !bytes.Equal(first, second) {
		a.failf("two reads of one pin of %s differ: %d and %d bytes", topic, len(first), len(second))
	}
	if len(first) > 0 {
		a.reach("a pinned topic was read from the bucket", 1)
	}
	_ = a.call(oneOf(a.random, a.brokers()...), http.MethodDelete, view.PathPins+"/"+pin.ID, "", nil)
}

func snapshotOf(a *actor, pin view.Pin) *bulk.Snapshot {
	id := func(digits string) kafka.UUID {
		decoded, err := hex.DecodeString(digits)
		a.must("decode the id "+digits, err)
		return kafka.UUID(decoded)
	}
	topicID, err := kafka.ParseUUID(pin.TopicID)
	a.must("parse the topic id", err)
	snapshot := &bulk.Snapshot{ClusterID: id(pin.ClusterID), Topic: pin.Topic, Pin: id(pin.ID), TopicID: topicID}
	for _, origin := range pin.Origins {
		snapshot.Origins = append(snapshot.Origins, id(origin))
	}
	for _, p := range pin.Partitions {
		items, err := command.ParseItems(p.Items)
		a.must("parse the manifest items", err)
		snapshot.Partitions = append(snapshot.Partitions,
			bulk.Partition{Partition: p.Partition, Start: p.Start, End: p.End, Items: items})
	}
	return snapshot
}

// readSnapshot returns all batches of a snapshot. The reader verifies their checksums.
func readSnapshot(a *actor, snapshot *bulk.Snapshot, committed bool) (all []byte) {
	reader := bulk.NewReader(bulk.Options{Bucket: a.bucket, Snapshot: snapshot, ReadCommitted: committed})
	err := bulk.Read(a.ended, reader, snapshot.Ranges(), func(chunk *bulk.Chunk) (batches []byte, _ error) {
		for _, batch := range chunk.Batches {
			batches = append(batches, batch...)
		}
		return batches, nil
	}, func(_ bulk.Delivered, batches []byte) error {
		all = append(all, batches...)
		return nil
	})
	a.must("read the pinned objects of "+snapshot.Topic, err)
	return all
}
