package upkeep

import (
	"context"
	"math"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/retention"
)

// tableNeeds returns the first offset that the topic's managed table may still need. It returns math.MaxInt64 if there
// is no table to wait for, and on a follower, which adopts the leader's log start offset.
func (r *retainedLog) tableNeeds(ctx context.Context) int64 {
	topic, _ := r.all.Image().TopicInfoByID(r.partition.ID().ID)
	if settings.ExportOf(topic.Configs).Table == "" || r.follows() {
		return math.MaxInt64
	}
	return r.all.TableNeeds(ctx, r.partition.ID())
}

// waitForTable makes retention stop at the records that the topic's table needs. It may pass those that are uploaded,
// because MoveLogStart then only hides them, and the export reads them from the bucket.
func (r *retainedLog) waitForTable(state *retention.PartitionState) {
	id, img := r.partition.ID(), r.all.Image()
	if r.needed == math.MaxInt64 {
		r.all.kept.Delete(id)
		return
	}
	visible := max(state.LogStart, state.VisibleStart)
	expired, _, _ := retention.Start(*state, r.all.Now().UnixMilli()) // the retention run reports an error
	kept := state.BytesIn(max(r.needed, visible), expired)
	state.Waits, state.WaitsAt = true, r.needed
	if spec, found := img.PartitionByID(id); found && spec.Tier != nil {
		kept += state.BytesIn(max(r.needed, spec.Tier.TableStart()), spec.Tier.Undo.DueEnd(r.all.ElapsedMs()))
		if r.partition.Config().RemoteStorageEnable {
			state.WaitsAt = max(r.needed, state.RemoteEnd)
		}
	}
	r.all.kept.Store(id, kept)
}

// KeptForTables returns, for the partitions that this broker leads, the size of the records that the last retention run
// would have removed if the topic's table had them.
func (p *Partitions) KeptForTables() map[kafka.TopicPartition]int64 {
	all := map[kafka.TopicPartition]int64{}
	for id, bytes := range p.kept.Range {
		partition, err := p.Replicas.PartitionByID(id.(kafka.TopicIDPartition))
		if err != nil || partition.CheckLeader(kafka.NoLeaderEpoch) != nil {
			p.kept.Delete(id)
		} else if bytes.(int64) > 0 {
			all[partition.TopicPartition()] = bytes.(int64)
		}
	}
	return all
}
