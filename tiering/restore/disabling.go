package restore

import (
	"maps"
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
	configs := map[string]string{}
	maps.Copy(configs, t.Configs)
	configs["remote.storage.enable"] = "true"
	t.Configs, t.TieredAgain = configs, true
}
