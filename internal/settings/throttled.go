package settings

import (
	"fmt"
	"strconv"
	"strings"
)

// ReplicaSet is a set of a topic's replicas: "*" for all, or a concatenation of "(PARTITION:BROKER)" entries. It is a
// string so that TopicConfig is comparable.
type ReplicaSet string

// Has reports whether the replica of a partition on a broker is in the set.
func (s ReplicaSet) Has(partition, broker int32) bool {
	return s == "*" || s != "" && strings.Contains(string(s), replicaText(int(partition), int(broker)))
}

func replicaText(partition, broker int) string { return fmt.Sprintf("(%d:%d)", partition, broker) }

// replicaSet builds a ReplicaSet from PARTITION:BROKER entries that throttledReplicas has validated.
func replicaSet(entries []string) ReplicaSet {
	var set strings.Builder
	for _, entry := range entries {
		if entry == "*" {
			return "*"
		}
		left, right, _ := strings.Cut(entry, ":")
		partition, _ := strconv.Atoi(left)
		broker, _ := strconv.Atoi(right)
		set.WriteString(replicaText(partition, broker))
	}
	return ReplicaSet(set.String())
}
