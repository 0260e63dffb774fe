package testbed

import (
	"slices"
	"strings"
	"syscall"

	"github.com/firnlog/firn/internal/vfs"
)

// LeaveNoRoomForDownloads makes brokers fail to download segments of topic t, as on a full disk, so that the disabling
// of tiered storage waits. It also prevents compaction. Running brokers are restarted.
func (c *Cluster) LeaveNoRoomForDownloads(ids ...int) {
	c.Helper()
	for _, id := range ids {
		c.Members[id].FailFile = func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.Contains(op.Name, "/t-0/") && strings.HasSuffix(op.Name, ".cleaned") {
				return syscall.ENOSPC
			}
			return nil
		}
		if slices.Contains(c.Running(), id) {
			c.Restart(id)
		}
	}
}
