package history

import (
	"context"
	"log/slog"
	"math"
	"time"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// PinStore is the subset of metastore.Store that Pins uses.
type PinStore interface {
	ElapsedMs() int64
	Propose(ctx context.Context, cmd command.Command) (any, error)
	Items(tp kafka.TopicIDPartition) (*image.TierState, []command.Item, error)
	Pins() ([]command.Pin, error)
}

// Pins serves view.PathPins. A pin protects objects from deletion while a client reads them from the bucket.
type Pins struct {
	Logger   *slog.Logger
	Image    func() *image.Image
	Metadata PinStore
	Collect  func() // starts garbage collection
	Leaders  *survey.Leaders
	// URL from which clients read pinned objects; empty if the bucket was passed in through node.Dependencies.
	Store string
}

// unpinTimeout limits how long create tries to remove a pin after a failure.
const unpinTimeout = 5 * time.Second

// create pins the ranges in spec, or the whole topic if there are none, and returns the pin with its manifest items.
//
// The returned items are read after the pin is committed, so none of their objects can have been garbage collected.
// Records uploaded in the meantime are above the pinned range, and are left out.
func (p *Pins) create(ctx context.Context, id kafka.UUID, spec pinSpec) (view.Pin, error) {
	meta, topic, ranges, lease := p.Metadata, spec.topic, spec.ranges, spec.lease
	if len(ranges) == 0 {
		ranges = wholeTopic(topic)
	}
	pin := command.Pin{ID: id, TopicID: topic.ID, DeadlineMs: meta.ElapsedMs() + lease.Milliseconds()}
	for _, wanted := range ranges {
		known, err := p.partition(topic, wanted, spec)
		if err != nil {
			return view.Pin{}, err
		}
		pin.Ranges = append(pin.Ranges, command.PartitionRange{
			Partition: wanted.Partition, From: known.Start, To: known.End,
		})
	}
	shown := p.describe(topic, pin, lease)
	_, err := meta.Propose(ctx, command.PinSnapshot{Pin: pin, ElapsedMs: meta.ElapsedMs()})
	for i := 0; i < len(pin.Ranges) && err == nil; i++ {
		var partition view.PinPartition
		partition, err = p.partition(topic, pin.Ranges[i], spec)
		shown.Partitions = append(shown.Partitions, partition)
	}
	if err == nil {
		p.askLeaders(ctx, &shown)
		return shown, nil
	}
	// The pin may have been committed anyway. If it cannot be removed, its lease expires.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), unpinTimeout)
	defer cancel()
	if err := p.unpin(ctx, pin.ID); err != nil {
		p.Logger.Warn("failed to end an unused pin; it remains until its lease expires", "pin", pin.ID.Hex(), "err", err)
	}
	return view.Pin{}, err
}

// describe returns a view.Pin with the pin's cluster, topic and store.
func (p *Pins) describe(topic *image.Topic, pin command.Pin, lease time.Duration) view.Pin {
	cluster := p.Image().ClusterID
	shown := view.Pin{
		ID: pin.ID.Hex(), LeaseMs: lease.Milliseconds(), ClusterID: cluster.Hex(), Topic: topic.Name,
		TopicID: topic.ID.String(), Store: p.Store, Index: settings.IndexTerms(topic.Configs),
	}
	if source, found := p.Image().Attachment(topic.Source); found {
		shown.ClusterID, shown.Store, shown.Attached = source.Current.Hex(), source.URL, true
	}
	for origin := range max(len(topic.Origins), 1) {
		shown.Origins = append(shown.Origins, topic.OriginID(cluster, origin).Hex())
	}
	return shown
}

func wholeTopic(topic *image.Topic) []command.PartitionRange {
	ranges := make([]command.PartitionRange, len(topic.Partitions))
	for i := range ranges {
		ranges[i] = command.PartitionRange{Partition: int32(i), To: math.MaxInt64}
	}
	return ranges
}

// partition returns a partition's log offsets and the manifest items that overlap the wanted range. A partition that
// is not tiered yet has no items.
func (p *Pins) partition(topic *image.Topic, wanted command.PartitionRange, spec pinSpec) (view.PinPartition, error) {
	tier, items, err := p.Metadata.Items(kafka.TopicIDPartition{ID: topic.ID, Partition: wanted.Partition})
	if err != nil {
		return view.PinPartition{}, err
	}
	if tier == nil {
		tier = &image.TierState{}
	}
	shown := view.PinPartition{
		Partition: wanted.Partition, Start: max(wanted.From, tier.VisibleStart()),
		LogStart: tier.VisibleStart(), HighWatermark: -1, LastStableOffset: -1,
	}
	if spec.forTable {
		shown.Start = max(wanted.From, tier.TableStart())
	}
	shown.End = max(shown.Start, min(wanted.To, tier.End))
	log, err := p.Leaders.Local(kafka.TopicPartition{Topic: topic.Name, Partition: wanted.Partition})
	assigned := topic.Partitions[wanted.Partition]
	follows := assigned.Leader != p.Leaders.NodeID && len(assigned.Replicas) > 1
	if err == nil && !follows { // an offline log or a lagging follower has no reliable offsets
		shown.LogStart, shown.HighWatermark = log.VisibleStartOffset(), log.HighWatermark()
		shown.LastStableOffset = log.VisibleStableOffset()
	}
	var within []command.Item
	for _, item := range items {
		if summary := item.Summary(); summary.EndOffset > shown.Start && summary.BaseOffset < shown.End {
			within = append(within, item)
		}
	}
	shown.Items = command.AppendItems(nil, within)
	return shown, nil
}

// askLeaders fills in a pin's log offsets for the partitions that other brokers lead.
func (p *Pins) askLeaders(ctx context.Context, pin *view.Pin) {
	asked := make([]kafka.TopicPartition, len(pin.Partitions))
	for i := range asked {
		asked[i] = kafka.TopicPartition{Topic: pin.Topic, Partition: pin.Partitions[i].Partition}
	}
	logs := p.Leaders.Logs(ctx, asked)
	for i := range pin.Partitions {
		log, led := logs[asked[i]]
		if !led {
			continue
		}
		shown := &pin.Partitions[i]
		shown.HighWatermark, shown.LastStableOffset = log.HighWatermark, log.LastStableOffset
		shown.LogStart = max(shown.LogStart, log.LogStartOffset)
	}
}

// extend gives a pin a new lease that starts now, or returns command.ErrNoPin.
func (p *Pins) extend(ctx context.Context, id kafka.UUID, lease time.Duration) error {
	now := p.Metadata.ElapsedMs()
	_, err := p.Metadata.Propose(ctx, command.ExtendPin{
		ID: id, DeadlineMs: now + lease.Milliseconds(), ElapsedMs: now,
	})
	return err
}

// unpin removes a pin, and succeeds even if the pin does not exist. Objects that only the pin kept may be deleted at
// once.
func (p *Pins) unpin(ctx context.Context, id kafka.UUID) error {
	_, err := p.Metadata.Propose(ctx, command.Unpin{ID: id})
	if err == nil {
		p.Collect()
	}
	return err
}

// list returns all pins, without the names of their topics.
func (p *Pins) list() ([]view.PinStatus, error) {
	pins, err := p.Metadata.Pins()
	if err != nil {
		return nil, err
	}
	now := p.Metadata.ElapsedMs()
	shown := make([]view.PinStatus, len(pins))
	for i, pin := range pins {
		shown[i] = view.PinStatus{
			ID: pin.ID.Hex(), TopicID: pin.TopicID.String(), LeaseMs: max(pin.DeadlineMs-now, 0),
			Partitions: []view.PinRange{},
		}
		for _, part := range pin.Ranges {
			shown[i].Partitions = append(shown[i].Partitions, view.PinRange(part))
		}
	}
	return shown, nil
}
