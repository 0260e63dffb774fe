package restore

import (
	"slices"

	"github.com/firnlog/firn/internal/settings"
)

// cancelDisabling re-enables tiered storage for a topic that has it disabled but still has remote segments. The
// operator disabled it while the brokers' disks held a copy of the records, and those disks may now be lost.
func (t *Topic) cancelDisabling() {
	remote := slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.Segments > 0 })
	if !remote || settings.IsTiered(t.Configs) {
		return
	}
	t.Configs, t.TieredAgain = with(t.Configs, "remote.storage.enable", "true"), true
}
