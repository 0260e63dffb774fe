package node

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// An election with the backup asks brokers about their logs and transactions, which a dedicated controller may be
// unable to do. Such a controller only decides which automatic elections are due. One broker gets them, and holds them.

// waitingElections has the leader epoch of each partition whose election is due.
type waitingElections = map[kafka.TopicIDPartition]kafka.LeaderEpoch

const waitingRPC = rpc.Method[bool, waitingElections](rpc.WaitingElections)

// waitingInterval is how often that broker asks the controller, while a partition has no leader.
const waitingInterval = time.Second

func (e *elections) leftToBroker(img *image.Image) bool {
	return !isBroker(&e.base.Config) && img.Supports(feature.BrokerElections)
}

// holdsForController reports whether the controller is a dedicated one, and this broker holds its elections. That is
// the first broker that is not stopping, and preferably a healthy one.
func (e *elections) holdsForController(img *image.Image) bool {
	_, isBroker := img.Broker(img.Controller)
	if isBroker || img.Controller == kafka.NoBroker || !img.Supports(feature.BrokerElections) {
		return false
	}
	var holder *image.Broker
	for _, broker := range img.AliveBrokers() {
		if !broker.Stopping && (holder == nil || holder.Unhealthy() && !broker.Unhealthy()) {
			holder = broker
		}
	}
	return holder != nil && holder.ID == e.base.Config.NodeID
}

// takeFromController requests the elections that a dedicated controller leaves to this broker, until ctx ends.
func (e *elections) takeFromController(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	e.base.Meta.Watch(func(_ *image.Image, delta image.Delta) {
		if delta.Reset || delta.ControllerChanged || delta.FeaturesChanged ||
			len(delta.PartitionsChanged)+len(delta.BrokersChanged) > 0 {
			retry.Wake(changed)
		}
	})
	for ctx.Err() == nil {
		if img := e.base.Meta.Image(); e.holdsForController(img) && img.Counts().Leaderless > 0 {
			e.takeWaiting(ctx)
			_ = retry.Sleep(ctx, waitingInterval)
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

func (e *elections) takeWaiting(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	response, err := e.base.Meta.Ask(ctx, rpc.WaitingElections, waitingRPC.Encode(true))
	waiting := waitingRPC.Decode(rpc.Result[[]byte]{Response: response, Err: err})
	if waiting.Err != nil {
		e.base.Logger.Debug("failed to get the unclean elections from the controller, retrying", "err", waiting.Err)
	}
	img := e.base.Meta.Latest()
	for id, epoch := range waiting.Response {
		if p, found := img.PartitionByID(id); found && p.Epoch == epoch {
			e.Take(img, id)
		}
	}
}
