package checkpoint

import (
	"cmp"
	"maps"
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// journalsOf returns the partition count of __consumer_offsets, or 0 if the topic does not exist yet.
func journalsOf(img *image.Image) int32 {
	topic, found := img.Topic(kafka.GroupMetadataTopic)
	if !found {
		return 0
	}
	return int32(len(topic.Partitions))
}

// groupConfigs builds the shard that holds the settings of all groups.
func groupConfigs(img *image.Image) *shard {
	s := &shard{shardID: shardID{kind: shardOfGroupConfigs}}
	for _, name := range img.GroupConfigNames() {
		s.groups = append(s.groups, Group{Name: name, Configs: img.GroupConfig(name)})
	}
	sortGroups(s.groups)
	return s
}

// EncodeGroups sorts groups in place, and serializes them with the encoding used in shards of committed offsets.
func EncodeGroups(groups []Group) []byte {
	sortGroups(groups)
	s := &shard{groups: groups}
	return s.appendShares(s.appendGroups(nil))
}

// ParseGroups decodes the output of EncodeGroups.
func ParseGroups(data []byte) ([]Group, error) {
	c := command.NewCursor(data)
	s := &shard{groups: readGroups(&c, versionOfLevel10)}
	s.readShares(&c)
	return s.groups, c.Finish()
}

func sortGroups(groups []Group) {
	slices.SortFunc(groups, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	for _, group := range groups {
		slices.SortFunc(group.Offsets, func(a, b Offset) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
	}
}

// joinGroups merges the groups of all shards, sorted by name.
func joinGroups(shards []*shard) []Group {
	journals, reported, configured := int32(0), map[uint32]bool{}, false
	for _, s := range shards {
		switch s.kind {
		case shardOfOffsets:
			journals, reported[s.number] = s.journals, true
		case shardOfGroupConfigs:
			configured = true
		}
	}
	joined := map[string]Group{}
	for _, s := range shards {
		for _, group := range s.groups {
			if s.kind == shardOfGroups { // the format from before coordinators wrote their own shards
				if configured {
					group.Configs = nil
				}
				if journals > 0 && reported[uint32(kafka.CoordinatorPartition(group.Name, journals))] {
					group.Offsets = nil
				}
			}
			if len(group.Configs)+len(group.Offsets)+len(group.Shares) == 0 {
				continue
			}
			known, found := joined[group.Name]
			if found { // its settings and its offsets are in different shards
				group.Offsets = append(group.Offsets, known.Offsets...)
				group.Shares = append(group.Shares, known.Shares...)
				if group.Configs == nil {
					group.Configs = known.Configs
				}
			}
			joined[group.Name] = group
		}
	}
	return slices.SortedFunc(maps.Values(joined), func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
}
