package checkpoint

import (
	"slices"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// erasureShards is the number of shards of kind 8, which list erasures as command.AppendErasure writes them.
const erasureShards = 8

func shardOfErasure(id kafka.UUID) shardID {
	return shardID{shardOfErasures, hash(id[:]) % erasureShards}
}

// gatherErasures adds the erasures to the shards that at returns, without what their nodes are waiting for.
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
