package source

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
)

// The functions in this file correct the offsets that a group has stored at the source, so that the group skips no
// record when it resumes from them.

type commitsByGroup = map[string]Result[[]Commit]

// Resolve corrects the groups' offsets in the topics of metadata. If it cannot check an offset, it sets an error for
// that group.
//
// An offset beyond the end of its leader epoch moves back to that end, because the source has lost those records. A
// consumer could not detect that itself, since a copied offset has no epoch. A share group's unknown start offset
// becomes the log start offset: Kafka stores none until the group has finished a record of the partition.
func (c *Client) Resolve(ctx context.Context, metadata *Metadata, groups map[string]Result[[]Commit]) {
	older, unstarted := map[partition][]kafka.LeaderEpoch{}, map[partition]bool{}
	eachCommit(metadata, groups, func(commit *Commit, current kafka.LeaderEpoch) error {
		switch tp := commit.TopicPartition; {
		case commit.Offset < 0:
			unstarted[tp] = true
		case commit.epoch >= 0 && commit.epoch < current && !slices.Contains(older[tp], commit.epoch):
			older[tp] = append(older[tp], commit.epoch)
		}
		return nil
	})
	starts := c.Offsets(ctx, slices.SortedFunc(maps.Keys(unstarted), partition.Compare), Start)
	ends := c.allEpochEnds(ctx, older)
	eachCommit(metadata, groups, func(commit *Commit, _ kafka.LeaderEpoch) error {
		tp := commit.TopicPartition
		read, asked := ends[partitionEpoch{tp, commit.epoch}]
		if commit.Offset < 0 {
			read, commit.Offset = starts[tp], starts[tp].Value.Offset
		} else if asked && read.Value.Offset >= 0 && read.Value.Offset < commit.Offset {
			commit.Offset, commit.Rewound = read.Value.Offset, true
		}
		if read.Err != nil {
			return fmt.Errorf("validate its offset in %s: %w", tp, read.Err)
		}
		return nil
	})
}

// AnyRewound reports whether Resolve has moved one of the offsets back.
func AnyRewound(commits []Commit) bool {
	return slices.ContainsFunc(commits, func(commit Commit) bool { return commit.Rewound })
}

// eachCommit calls visit with each committed offset and its partition's current leader epoch. It skips pending offsets,
// import positions and partitions that are not in metadata. If visit fails, the error replaces the group's result.
func eachCommit(metadata *Metadata, groups commitsByGroup, visit func(*Commit, kafka.LeaderEpoch) error) {
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		if kafka.IsImportPosition(id) { // an import stores row numbers of a file, not offsets
			continue
		}
		for i := range groups[id].Value {
			commit := &groups[id].Value[i]
			topic := metadata.Topic(commit.Topic)
			if topic == nil || commit.Pending || commit.Partition < 0 || int(commit.Partition) >= len(topic.Partitions) {
				continue
			}
			if err := visit(commit, topic.Partitions[commit.Partition].LeaderEpoch); err != nil {
				groups[id] = Result[[]Commit]{Err: err}
				break
			}
		}
	}
}

type partitionEpoch struct {
	partition
	epoch kafka.LeaderEpoch
}

// allEpochEnds is like EpochEnds, but takes several epochs per partition. It sends several rounds of requests, because
// a request can name a partition only once.
func (c *Client) allEpochEnds(ctx context.Context, epochs map[partition][]kafka.LeaderEpoch,
) map[partitionEpoch]Result[Offset] {
	ends := map[partitionEpoch]Result[Offset]{}
	for round := 0; ; round++ {
		asked := map[partition]kafka.LeaderEpoch{}
		for tp, list := range epochs {
			if round >= len(list) {
				continue
			}
			if first := ends[partitionEpoch{tp, list[0]}]; first.Err != nil { // do not wait for a dead leader again
				ends[partitionEpoch{tp, list[round]}] = first
			}
			asked[tp] = list[round]
		}
		if len(asked) == 0 {
			return ends
		}
		maps.DeleteFunc(asked, func(tp partition, epoch kafka.LeaderEpoch) bool {
			return ends[partitionEpoch{tp, epoch}].Err != nil
		})
		for tp, end := range c.EpochEnds(ctx, asked) {
			ends[partitionEpoch{tp, asked[tp]}] = end
		}
	}
}
