package restore

// LimitGaps lowers the ceilings from SetCeilings to at most gap offsets above the highest known offset. The ceilings of
// earlier restores count as known offsets, because those clusters may have assigned offsets that no checkpoint shows.
func (p *Plan) LimitGaps(gap int64) {
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			if partition := &topic.Partitions[i]; partition.safeCeiling > 0 {
				partition.Ceiling = min(partition.safeCeiling, partition.highestKnown+gap)
			}
		}
	}
}

// NarrowGaps returns the number of partitions whose ceiling is below the safe one chosen by SetCeilings, and the
// smallest gap between such a ceiling and the highest known offset. The lower ceilings may come from an interrupted
// restore that used different options.
func (p *Plan) NarrowGaps() (partitions int, smallest int64) {
	for topic := range p.allTopics() {
		for i := range topic.Partitions {
			partition := &topic.Partitions[i]
			if partition.Ceiling >= partition.safeCeiling {
				continue
			}
			if gap := max(partition.Ceiling-partition.highestKnown, 0); partitions == 0 || gap < smallest {
				smallest = gap
			}
			partitions++
		}
	}
	return partitions, smallest
}
