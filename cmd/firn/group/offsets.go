package group

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// groupPartition is a group's position in one partition. Null means unknown or not committed.
type groupPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Committed *int64  `json:"committed_offset"`
	Epoch     *int32  `json:"committed_leader_epoch"`
	Metadata  string  `json:"metadata"`
	Start     *int64  `json:"start_offset"`
	End       *int64  `json:"end_offset"`
	Lag       *int64  `json:"lag"`
	BeyondEnd bool    `json:"beyond_end"` // the committed offset exceeds the end offset
	Member    *string `json:"member"`     // the assigned member
}

// committedOffsets returns a group's committed offsets, without the −1 entries that some brokers include.
func committedOffsets(client *cli.Session, group string) (kadm.OffsetResponses, error) {
	committed, err := cli.RetryCoordinator(client, func() (kadm.OffsetResponses, error) {
		return client.Admin.FetchOffsets(client.Ctx, group)
	})
	if err == nil {
		err = committed.Error()
	}
	if err != nil {
		return nil, fmt.Errorf("fetch committed offsets of group %s: %w", group, err)
	}
	committed.DeleteFunc(func(o kadm.OffsetResponse) bool { return o.At < 0 })
	return committed, nil
}

// groupPartitions joins a group's committed offsets, its assignment (owners) and the partitions' start and end
// offsets.
func groupPartitions(committed kadm.OffsetResponses, owners map[string]map[int32]string, offsets cli.TopicOffsets,
) []groupPartition {
	partitions := []groupPartition{}
	committed.Each(func(o kadm.OffsetResponse) {
		partition := groupPartition{Topic: o.Topic, Partition: o.Partition, Committed: &o.At, Metadata: o.Metadata}
		if o.LeaderEpoch >= 0 {
			partition.Epoch = &o.LeaderEpoch
		}
		partitions = append(partitions, partition)
	})
	for topic, owned := range owners {
		for partition := range owned {
			if _, ok := committed.Lookup(topic, partition); !ok {
				partitions = append(partitions, groupPartition{Topic: topic, Partition: partition})
			}
		}
	}
	for i := range partitions {
		p := &partitions[i]
		p.Start, p.End = offsets.Start.Of(p.Topic, p.Partition), offsets.End.Of(p.Topic, p.Partition)
		p.Lag = lagOf(p.Committed, p.Start, p.End)
		// The end offsets were fetched after the committed offsets, so an active consumer cannot cause a false positive.
		p.BeyondEnd = p.Committed != nil && p.End != nil && *p.Committed > *p.End
		if owner, ok := owners[p.Topic][p.Partition]; ok {
			p.Member = &owner
		}
	}
	slices.SortFunc(partitions, func(a, b groupPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return partitions
}

// lagOf returns a group's lag, or nil if the committed or end offset is unknown. Offsets below the log start offset
// do not count, and the lag is never negative.
func lagOf(committed, start, end *int64) *int64 {
	if committed == nil || end == nil {
		return nil
	}
	from := *committed
	if start != nil {
		from = max(from, *start)
	}
	lag := max(*end-from, 0)
	return &lag
}
