package image

import "github.com/firnlog/firn/internal/kafka"

// Counts are the cluster totals that the controller reports.
type Counts struct {
	Brokers, Topics, Partitions int
	Fenced                      int // brokers that are registered but fenced
	Leaderless                  int // partitions that no broker leads
	NotPreferred                int // partitions that are not led by their preferred replica
}

// Counts returns the cluster totals. It visits every partition.
func (i *Image) Counts() Counts {
	counts := Counts{Brokers: len(i.Brokers), Fenced: len(i.Brokers) - len(i.AliveBrokers()), Topics: i.TopicCount()}
	for topic := range i.Topics() {
		counts.Partitions += len(topic.Partitions)
		for at := range topic.Partitions {
			p := topic.Partitions[at]
			switch {
			case p.Leader == kafka.NoBroker:
				counts.Leaderless++
				counts.NotPreferred++
			case len(p.Replicas) > 0 && p.Leader != p.Replicas[0]:
				counts.NotPreferred++
			}
		}
	}
	return counts
}
