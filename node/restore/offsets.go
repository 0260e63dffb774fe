package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// commitWorkers is how many groups commit at a time.
const commitWorkers = 16

// commitOffsets starts the restored node on a private in-memory network, commits the groups' offsets as a client, and
// has the node write its first checkpoint.
func (r *restoration) commitOffsets(ctx context.Context) (err error) {
	hidden := network.NewMemory()
	cfg, deps := r.files.Config, r.deps
	deps.Registry, deps.Bucket, deps.Network = prometheus.NewRegistry(), r.bucket, hidden
	cfg.Listeners = []config.Listener{{Name: config.Plaintext, Address: "localhost:9092"}}
	cfg.HTTPListener, cfg.HTTPAccess = "localhost:9644", config.HTTPAccess{}
	cfg.RegistryListener = ""
	cfg.Authorization.Enabled = false // safe: only the restore can reach the in-memory network
	n, err := node.StartRestored(ctx, cfg, deps)
	if err != nil {
		return fmt.Errorf("start the restored node: %w", err)
	}
	defer func() {
		if stopErr := n.Stop(context.WithoutCancel(ctx)); err == nil {
			err = stopErr
		}
	}()
	if len(r.plan.Groups) > 0 {
		if err := r.commitGroups(ctx, n, hidden); err != nil {
			return err
		}
	}
	if err := node.CheckpointRestored(ctx, n); err != nil {
		return fmt.Errorf("write the first checkpoint of the restored cluster: %w", err)
	}
	return nil
}

// expiringCommit is the last version of OffsetCommit with a retention time field.
const expiringCommit = 4

func (r *restoration) commitGroups(ctx context.Context, n *node.Node, hidden *network.Memory) error {
	old := kversion.Stable()
	old.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), expiringCommit)
	clients := [2]*kgo.Client{}
	for i, options := range [len(clients)][]kgo.Opt{{}, {kgo.MaxVersions(old)}} {
		options = append(options, kgo.SeedBrokers(n.Addr()), kgo.ClientID("firn-restore"),
			kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return hidden.Dial(ctx, address) }))
		client, err := kgo.NewClient(options...)
		if err != nil {
			return err
		}
		defer client.Close()
		clients[i] = client
	}
	admin, expiring := kadm.NewClient(clients[0]), clients[1]
	var mu sync.Mutex // guards r.notCommitted
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(commitWorkers)
	for _, one := range r.plan.Groups {
		if len(one.Offsets)+len(one.Shares) == 0 {
			continue
		}
		group.Go(func() error {
			err := commitGroup(ctx, admin, expiring, one)
			if err == nil {
				err = restoreCopies(ctx, admin, n, one)
			}
			if err == nil && len(one.Shares) > 0 {
				err = r.restoreShares(ctx, admin, n, one)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil && !isRejection(err) {
				return fmt.Errorf("restore the committed offsets of group %s: %w", one.Name, err)
			}
			if err != nil { // for example, the group has members on the existing node
				mu.Lock()
				defer mu.Unlock()
				r.notCommitted = append(r.notCommitted, fmt.Sprintf("%s: %v", one.Name, err))
			}
			return nil
		})
	}
	return group.Wait()
}

// isRejection reports whether err is a permanent rejection of an offset commit, which the restore reports and skips.
// Any other error, such as a disk failure, fails the restore.
func isRejection(err error) bool {
	code := kafka.CodeOf(err)
	if response, ok := errors.AsType[*kerr.Error](err); ok {
		code = kafka.Errno(response.Code)
	}
	return code == kafka.UnknownTopicOrPartition || code != kafka.UnknownServerError && !code.Retriable()
}

// restoreShares stores a share group's partition states directly on the node, because no client request can carry them.
// It calls FetchOffsets only to wait until the group's coordinator is ready.
func (r *restoration) restoreShares(ctx context.Context, admin *kadm.Client, n *node.Node, group checkpoint.Group,
) error {
	if _, err := admin.FetchOffsets(ctx, group.Name); err != nil {
		return err
	}
	group.Shares = slices.Clone(group.Shares)
	for i, share := range group.Shares {
		group.Shares[i].ID = cmp.Or(r.newIDs[share.ID], share.ID)
	}
	return node.RestoreShareGroup(ctx, n, group)
}

// copied reports whether a cluster link copied the offset from its source. Such offsets are marked by a leader epoch
// below -1.
func copied(offset checkpoint.Offset) bool { return offset.LeaderEpoch < kafka.NoLeaderEpoch }

// restoreCopies stores a group's offsets that a cluster link had copied. It writes them directly on the node, because
// the link would stop updating offsets that were committed by a client.
func restoreCopies(ctx context.Context, admin *kadm.Client, n *node.Node, group checkpoint.Group) error {
	copies := slices.DeleteFunc(slices.Clone(group.Offsets), func(o checkpoint.Offset) bool { return !copied(o) })
	if len(copies) == 0 {
		return nil
	}
	if _, err := admin.FetchOffsets(ctx, group.Name); err != nil {
		return err
	}
	return node.RestoreCopiedOffsets(ctx, n, group.Name, copies)
}

// commitGroup commits a group's saved offsets, except those that a cluster link copied. Offsets with an explicit expiry
// time are sent through expiring, whose OffsetCommit version can preserve it.
func commitGroup(ctx context.Context, admin *kadm.Client, expiring *kgo.Client, group checkpoint.Group) error {
	lasting, byExpiry := kadm.Offsets{}, map[int64][]checkpoint.Offset{}
	for _, offset := range slices.DeleteFunc(slices.Clone(group.Offsets), copied) {
		if offset.ExpiresAt != 0 {
			byExpiry[offset.ExpiresAt] = append(byExpiry[offset.ExpiresAt], offset)
			continue
		}
		lasting.Add(kadm.Offset{
			Topic: offset.Topic, Partition: offset.Partition, At: offset.Offset,
			LeaderEpoch: int32(offset.LeaderEpoch), Metadata: offset.Metadata,
		})
	}
	for _, expiry := range slices.Sorted(maps.Keys(byExpiry)) {
		if err := commitUntil(ctx, expiring, group.Name, byExpiry[expiry]); err != nil {
			return err
		}
	}
	if len(lasting) == 0 {
		return nil
	}
	responses, err := admin.CommitOffsets(ctx, group.Name, lasting)
	if err == nil {
		err = responses.Error()
	}
	return err
}

// commitUntil commits offsets that expire at the same time.
func commitUntil(ctx context.Context, client *kgo.Client, group string, offsets []checkpoint.Offset) error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Generation = group, -1
	request.RetentionTimeMillis = max(offsets[0].ExpiresAt-time.Now().UnixMilli(), 1)
	for _, offset := range offsets { // sorted by topic
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset, partition.Metadata = offset.Partition, offset.Offset, &offset.Metadata
		if n := len(request.Topics); n == 0 || request.Topics[n-1].Topic != offset.Topic {
			topic := kmsg.NewOffsetCommitRequestTopic()
			topic.Topic = offset.Topic
			request.Topics = append(request.Topics, topic)
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, partition)
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
				return fmt.Errorf("%s-%d: %w", topic.Topic, partition.Partition, err)
			}
		}
	}
	return nil
}
