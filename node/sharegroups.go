package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// RestoreShareGroup stores the states of a share group on a node from StartRestored, which coordinates the group.
func RestoreShareGroup(ctx context.Context, n *Node, group checkpoint.Group) error {
	level := n.base.Meta.Image().FeatureLevel(command.Feature)
	if err := command.NeedLevel("a share group", command.Level7, level); err != nil {
		return err
	}
	stored := n.partitions.coordinators.Groups.ResetShareStates(group.Name, group.Shares)
	select {
	case <-stored.Done():
		return kerr.ErrorForCode(stored.Value().(*kmsg.AlterShareGroupOffsetsResponse).ErrorCode)
	case <-ctx.Done():
		return ctx.Err()
	}
}
