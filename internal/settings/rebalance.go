package settings

import (
	"fmt"
	"slices"
	"strconv"
)

// Cluster-wide settings that firn's commands maintain. They are read only from the dynamic settings in the metadata,
// and cannot be set in a node's startup configuration.
const (
	CordonedBrokers = "firn.cordoned.brokers"
	ReassignNote    = "firn.reassign.note"
)

// OfTheCluster reports whether a setting can be set only as a dynamic cluster-wide value, not per broker or at startup.
func OfTheCluster(name string) bool {
	return name == CordonedBrokers || name == ReassignNote || name == ExportPaused
}

// rebalanceRows returns the settings for rebalancing and reassigning partitions.
func rebalanceRows() []row {
	return []row{
		{"firn.rebalance", Boolean, "false", ClusterWide, nil, Acts,
			"Whether the controller reassigns partitions automatically, to replace a broker that stays down and to balance " +
				"the load."},
		{"firn.rebalance.replace.after.ms", Long, "900000", ClusterWide, atLeast(-1), Acts,
			"Milliseconds that a broker may be down before firn.rebalance reassigns its replicas; -1 is never."},
		{"firn.rebalance.quiet.ms", Long, "300000", ClusterWide, atLeast(1000), Acts,
			"Milliseconds for which the cluster must be healthy and its brokers unchanged before firn.rebalance starts a " +
				"reassignment. Also the interval between load checks."},
		{"firn.rebalance.max.bytes.per.second", Long, "52428800", ClusterWide, atLeast(0), Acts,
			"Maximum bytes per second that each broker sends, and fetches, for firn.rebalance; 0 is no limit."},
		{CordonedBrokers, List, "", ClusterWide, brokerIDs, Acts,
			"Ids of brokers that are being drained and get no new replicas. Set by firn broker drain, at run time and " +
				"cluster-wide only."},
		{ReassignNote, String, "", ClusterWide, nil, Acts,
			"Records the throttle that firn reassign or firn.rebalance has set for reassignments in progress. They write and " +
				"remove it."},
	}
}

func brokerIDs(value string) error {
	for _, entry := range ParseList(value) {
		if _, err := strconv.ParseUint(entry, 10, 31); err != nil {
			return fmt.Errorf("must be a list of broker ids, such as 4,5")
		}
	}
	return nil
}

// ParseBrokerIDs parses a value of CordonedBrokers into sorted, distinct ids. It skips invalid entries.
func ParseBrokerIDs[ID ~int32](value string) (ids []ID) {
	for _, entry := range ParseList(value) {
		if id, err := strconv.ParseUint(entry, 10, 31); err == nil {
			ids = append(ids, ID(id))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
