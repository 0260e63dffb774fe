package restore

import (
	"slices"

	"github.com/firnlog/firn/internal/settings"
)

// cancelDisabling enables tiered storage again if the topic still has remote segments. The operator disabled it while
// the disks had a copy, and those disks may be lost.
func (t *Topic) cancelDisabling() {
	remote := slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Segments > 0 })
	if !remote || settings.IsTiered(t.Configs) {
		return
	}
	t.Configs, t.TieredAgain = with(t.Configs, "remote.storage.enable", "true"), true
}
