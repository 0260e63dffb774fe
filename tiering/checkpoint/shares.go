package checkpoint

import (
	"slices"

	"github.com/firnlog/firn/internal/sharestate"
	"github.com/firnlog/firn/metastore/command"
)

// appendShares appends the states of share groups to a shard of offsets. Without any, it appends nothing.
func (s *shard) appendShares(dst []byte) []byte {
	if !slices.ContainsFunc(s.groups, func(group Group) bool { return len(group.Shares) > 0 }) {
		return dst
	}
	for _, group := range s.groups {
		dst = command.AppendList(dst, group.Shares, func(dst []byte, p sharestate.Partition) []byte {
			return command.AppendString(command.AppendPartition(dst, p.TopicIDPartition), string(p.State.Append(nil)))
		})
	}
	return dst
}

func (s *shard) readShares(c *command.Cursor) {
	const minBytes = 16 + 1 + 1
	if c.Remaining() == 0 {
		return
	}
	for i := range s.groups {
		s.groups[i].Shares = list(c, minBytes, func(c *command.Cursor) sharestate.Partition {
			tp := c.Partition()
			state, err := sharestate.Parse([]byte(c.String()))
			if err != nil {
				c.Fail(err.Error())
			}
			return sharestate.Partition{TopicIDPartition: tp, State: state}
		})
	}
}
