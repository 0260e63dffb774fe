package coordination

import (
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// SourceCommits provides the committed offsets of attached clusters. metastore.Store implements it.
type SourceCommits interface {
	Image() *image.Image
	SourceCommitsOf(cluster kafka.UUID, group string) ([]command.SourceCommits, error)
}

// sources gives the group coordinator of a read replica access to the offsets committed in attached clusters. It
// implements group.Sources.
type sources struct{ SourceCommits }

// Commits implements group.Sources.
func (s sources) Commits(name string) (all []group.Committed, err error) {
	img := s.Image()
	for _, a := range img.Attachments() {
		topics, err := s.SourceCommitsOf(a.Cluster, name)
		if err != nil {
			return nil, err
		}
		for _, commits := range topics {
			topic, _ := img.TopicInfoByID(commits.TopicID)
			for _, o := range commits.Offsets {
				p, found := img.PartitionByID(kafka.TopicIDPartition{ID: topic.ID, Partition: o.Partition})
				switch {
				case !found:
					continue
				case p.Tier == nil: // the attached partition's manifest is not loaded yet
					return nil, kafka.CoordinatorLoadInProgress
				case o.Offset > p.Tier.End || o.LeaderEpoch > p.Epoch:
					o.Offset, o.LeaderEpoch = min(o.Offset, p.Tier.End), kafka.NoLeaderEpoch
				}
				all = append(all, group.Committed{
					Group: name, TopicPartition: kafka.TopicPartition{Topic: topic.Name, Partition: o.Partition},
					TopicID: topic.ID, Offset: o.Offset, LeaderEpoch: max(o.LeaderEpoch, kafka.NoLeaderEpoch), Metadata: o.Metadata,
				})
			}
		}
	}
	return all, nil
}

// Ahead implements group.Sources.
func (s sources) Ahead(tp kafka.TopicPartition, offset int64, epoch kafka.LeaderEpoch) bool {
	img := s.Image()
	if len(img.Attachments()) == 0 {
		return false
	}
	topic, _ := img.TopicInfo(tp.Topic)
	p, found := img.Partition(tp)
	return found && topic.Attached() && (p.Tier == nil || offset > p.Tier.End || epoch > p.Epoch)
}

// LeaderEpoch implements group.Sources.
func (s sources) LeaderEpoch(tp kafka.TopicIDPartition) kafka.LeaderEpoch {
	if p, found := s.Image().PartitionByID(tp); found {
		return p.Epoch
	}
	return kafka.NoLeaderEpoch
}
