package history

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// tableLease is the lease of the pin that a table export takes. It is long enough for a low-priority backfill. If
// objects are deleted after the lease expires, the export reads their records through the brokers.
const tableLease = 24 * time.Hour

// tablePinID derives the id of a table's pin from the topic id, so that crashes and failovers leave at most one pin for
// each table. No user owns the pin.
func tablePinID(topic kafka.TopicID) (id kafka.UUID) {
	digest := sha256.Sum256(topic[:])
	copy(id[:], append(ownerPrefix("table"), digest[:]...))
	return id
}

// PinForTable replaces the pin of a topic's table export. The new pin covers each partition in from, starting at the
// given offset, and is returned as a view.Pin in JSON. If none of these offsets is uploaded yet, PinForTable only
// removes the old pin and returns nil.
func (p *Pins) PinForTable(ctx context.Context, topicID kafka.TopicID, from map[int32]int64) (json.RawMessage, error) {
	id := tablePinID(topicID)
	pins, err := p.Metadata.Pins()
	if slices.ContainsFunc(pins, func(pin command.Pin) bool { return pin.ID == id }) {
		err = p.unpin(ctx, id)
	}
	if err != nil && !errors.Is(err, command.ErrNoPin) {
		return nil, err
	}
	topic, found := p.Image().TopicByID(topicID)
	if !found || !isTiered(topic) {
		return nil, nil
	}
	spec := pinSpec{topic: topic, lease: tableLease, forTable: true}
	for i, partition := range topic.Partitions {
		if first, wanted := from[int32(i)]; wanted && partition.Tier != nil && first < partition.Tier.End {
			spec.ranges = append(spec.ranges, command.PartitionRange{Partition: int32(i), From: first, To: math.MaxInt64})
		}
	}
	if len(spec.ranges) == 0 {
		return nil, nil
	}
	if len(pins) >= command.MaxPins-reservedPins {
		return nil, errors.New("the cluster has too many pins: see `firn tier pins`")
	}
	pin, err := p.create(ctx, id, spec)
	if err != nil {
		return nil, err
	}
	return json.Marshal(pin)
}
