package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// RestoreShareGroup writes a share group's partition states from a checkpoint, and waits until they are stored. n must
// come from StartRestored, and acts as the group's coordinator.
func RestoreShareGroup(ctx context.Context, n *Node, saved checkpoint.Group) error {
	stored := n.partitions.coordinators.Groups.ResetShareStates(saved.Name, saved.Shares)
	select {
	case <-stored.Done():
		return kerr.ErrorForCode(stored.Value().(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// lagCollectors returns the lag metrics of the groups that commit offsets, and those of share groups.
func lagCollectors(b *base.Base, p *partitions) (offsets, shares *metrics.Collector) {
	groups, limit := p.coordinators.Groups, b.Config.Metrics.MaxPartitions
	lag := metrics.NewCollector(group.OffsetGroups{Coordinator: groups}, p.replicas, p.reports.leaders, limit)
	shareLag := metrics.NewShareCollector(group.ShareGroups{Coordinator: groups}, p.replicas, p.reports.leaders, limit)
	lag.Logger, shareLag.Logger = b.Logger, b.Logger
	return lag, shareLag
}
