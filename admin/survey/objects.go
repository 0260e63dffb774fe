package survey

import (
	"fmt"
	"strings"

	"github.com/firnlog/firn/admin/health"
)

// maxRanges limits the damaged offset ranges that a health report lists for one partition.
const maxRanges = 8

// damagedObjects lists the partitions with objects that are missing from the bucket or corrupt.
func (w *Watch) damagedObjects() (damaged []health.DamagedObjects) {
	all := w.Tier.Tracker().Damage()
	for _, damage := range all[:min(len(all), maxTroubles)] {
		var ranges []string
		for _, r := range damage.Ranges[:min(len(damage.Ranges), maxRanges)] {
			ranges = append(ranges, fmt.Sprintf("%d to %d", r.BaseOffset, r.EndOffset-1))
		}
		if count := len(damage.Ranges); count > maxRanges {
			ranges = append(ranges, fmt.Sprint("more up to ", damage.Ranges[count-1].EndOffset-1))
		}
		damaged = append(damaged, health.DamagedObjects{
			Topic: damage.Partition.Topic, Partition: damage.Partition.Partition, Count: damage.Objects,
			Offsets: strings.Join(ranges, ", "), Failure: damage.Failure[:min(len(damage.Failure), maxReason)],
		})
	}
	return damaged
}
