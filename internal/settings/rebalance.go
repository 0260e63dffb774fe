package settings

import (
	"fmt"
	"slices"
	"strconv"
)

// Settings that firn's commands keep for all brokers. They act by standing in the metadata, so a node's configuration
// cannot have them.
const (
	CordonedBrokers = "firn.cordoned.brokers"
	ReassignNote    = "firn.reassign.note"
)

// OfTheCluster tells whether a setting can only be altered at run time, and for all brokers.
func OfTheCluster(name string) bool { return name == CordonedBrokers || name == ReassignNote }

// rebalanceRows are the settings of moving partitions.
func rebalanceRows() []row {
	return []row{
		{"firn.rebalance", Boolean, "false", ClusterWide, nil, Acts,
			"Whether the controller moves partitions by itself: it replaces a broker that stays away, and keeps the load even."},
		{"firn.rebalance.replace.after.ms", Long, "900000", ClusterWide, atLeast(-1), Acts,
			"Milliseconds that a broker may be away before firn.rebalance copies its replicas to others; -1: for ever."},
		{"firn.rebalance.quiet.ms", Long, "300000", ClusterWide, atLeast(1000), Acts,
			"Milliseconds without trouble, and without a broker that comes or goes, before firn.rebalance moves anything; " +
				"also the time between two looks at the load."},
		{"firn.rebalance.max.bytes.per.second", Long, "52428800", ClusterWide, atLeast(0), Acts,
			"Bytes a second that each broker sends, and fetches, for the moves of firn.rebalance; 0 is no limit."},
		{CordonedBrokers, List, "", ClusterWide, brokerIDs, Acts,
			"Ids of brokers that are being emptied, and get no new replicas; firn broker drain sets it."},
		{ReassignNote, String, "", ClusterWide, nil, Acts,
			"Which throttle firn reassign or firn.rebalance has set for moves under way; they write it, and take it away."},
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

// ParseBrokerIDs reads a valid value of CordonedBrokers.
func ParseBrokerIDs[ID ~int32](value string) (ids []ID) {
	for _, entry := range ParseList(value) {
		if id, err := strconv.ParseUint(entry, 10, 31); err == nil {
			ids = append(ids, ID(id))
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
