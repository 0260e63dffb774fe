package history

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Drop serves the route for `firn tier drop`. After tiered storage is disabled for a topic, it deletes the remote
// records that keep the change from completing.
type Drop struct {
	Image    func() *image.Image
	CatchUp  func(context.Context) error
	Brokers  rpc.Brokers
	Replicas *replica.Manager // this broker's replicas
}

// dropRPC calls replica.Manager.DropRemote on the leader of some partitions.
const dropRPC = rpc.Method[dropRequest, []view.TierDropPartition](rpc.DropRemote)

type dropRequest struct {
	Topic      kafka.TopicID
	Partitions []int32
	DryRun     bool
}

// dropTimeout is the timeout of dropRPC. It allows for a metadata commit and a manifest read for each of a thousand
// partitions.
const dropTimeout = 2 * time.Minute

// Routes returns the drop route.
func (d *Drop) Routes() []call.Route {
	return []call.Route{{
		Pattern: "POST " + view.PathTier + "/{topic}/drop", Permission: call.AlterCluster, Handler: call.UntimedJSON(d.drop),
		Description: "Deletes the records for which the disabling of tiered storage waits, and returns them as a " +
			"[TierDrop]. With `dry_run=true` it only lists them.",
	}}
}

// Serve registers the handler of dropRPC.
func (d *Drop) Serve() {
	dropRPC.Serve(d.Brokers, func(ctx context.Context, request dropRequest) (all []view.TierDropPartition, err error) {
		if err := d.CatchUp(ctx); err != nil {
			return nil, err
		}
		for _, partition := range request.Partitions {
			one := view.TierDropPartition{Partition: partition}
			id := kafka.TopicIDPartition{ID: request.Topic, Partition: partition}
			if one.From, one.To, err = d.Replicas.DropRemote(ctx, id, request.DryRun); err != nil {
				one.Error = err.Error()
			}
			if err != nil || one.From < one.To {
				all = append(all, one)
			}
		}
		return all, nil
	})
}

// disabledTopic returns the topic named in the request path. It fails unless the topic's tiered storage is disabled and
// its remote records may be dropped.
func (d *Drop) disabledTopic(r *http.Request) (*image.Topic, error) {
	if err := d.CatchUp(r.Context()); err != nil {
		return nil, err
	}
	img := d.Image()
	topic, err := call.FindTopic(img, r.PathValue("topic"))
	switch {
	case err != nil:
		return nil, err
	case img.Forbids(topic.TopicInfo(), image.ChangeTier):
		return nil, errAttached(topic.Name)
	case settings.IsTiered(topic.Configs):
		return nil, call.Reject(http.StatusConflict, "tiered storage is enabled for topic %s: only a topic with "+
			"remote.storage.enable=false can give up its remote records", topic.Name)
	}
	if err := img.Check(topic.TopicInfo(), image.RemoveRecords); err != nil {
		return nil, call.Reject(http.StatusConflict, "%w", err)
	}
	return topic, nil
}

func (d *Drop) drop(r *http.Request, c *call.Caller) (view.TierDrop, error) {
	text := cmp.Or(r.URL.Query().Get("dry_run"), "false")
	dryRun, err := strconv.ParseBool(text)
	if err != nil {
		return view.TierDrop{}, call.Reject(http.StatusBadRequest, "dry_run=%q is neither true nor false", text)
	}
	topic, err := d.disabledTopic(r)
	if err != nil {
		return view.TierDrop{}, err
	}
	if !dryRun {
		c.Audit("remote records dropped", "topic", topic.Name, "id", topic.ID.String())
	}
	return view.TierDrop{Topic: topic.Name, DryRun: dryRun, Partitions: d.ask(r.Context(), topic, dryRun)}, nil
}

// ask sends dropRPC to the leaders of the topic's partitions that have remote segments, and returns the results sorted
// by partition.
func (d *Drop) ask(ctx context.Context, topic *image.Topic, dryRun bool) []view.TierDropPartition {
	all, requests := []view.TierDropPartition{}, map[kafka.BrokerID]dropRequest{}
	for i, p := range topic.Partitions {
		switch {
		case p.Tier == nil || p.Tier.Segments == 0:
		case p.Leader == kafka.NoBroker:
			all = append(all, view.TierDropPartition{Partition: int32(i), Error: "it has no leader"})
		default:
			requests[p.Leader] = dropRequest{
				Topic: topic.ID, Partitions: append(requests[p.Leader].Partitions, int32(i)), DryRun: dryRun,
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, dropTimeout)
	defer cancel()
	for _, result := range dropRPC.CallEach(ctx, d.Brokers, requests) {
		if result.Err == nil {
			all = append(all, result.Response...)
			continue
		}
		for _, partition := range requests[result.Broker].Partitions {
			all = append(all, view.TierDropPartition{Partition: partition, Error: result.Err.Error()})
		}
	}
	slices.SortFunc(all, func(a, b view.TierDropPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return all
}
