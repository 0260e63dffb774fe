package checkpoint

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// erasureShards is the number of shards of kind shardOfErasures.
const erasureShards = 8

func shardOfErasure(id kafka.UUID) shardID {
	return shardID{shardOfErasures, hash(id[:]) % erasureShards}
}

// gatherErasures adds each erasure to its shard, omitting the reasons why nodes are waiting. at returns the shard to
// fill, or nil to skip it.
func gatherErasures(img *image.Image, at func(shardID) *shard) {
	for _, e := range img.Erasures {
		if s := at(shardOfErasure(e.ID)); s != nil {
			stored := *e
			stored.Nodes = slices.Clone(e.Nodes)
			for i := range stored.Nodes {
				stored.Nodes[i].Cause, stored.Nodes[i].Blocked = "", false
			}
			s.erasures = append(s.erasures, &stored)
		}
	}
}

func readErasures(c *command.Cursor) []*image.Erasure {
	const minBytes = 16 + 16 + 19
	return list(c, minBytes, (*command.Cursor).Erasure)
}
