package streams

import (
	"cmp"
	"hash/fnv"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/group/records"
	"github.com/firnlog/firn/broker/group/streams/topology"
)

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// routes lists the partitions that each application endpoint serves, for interactive queries. It is immutable.
type routes struct {
	endpoints []endpointPartitions
	// epoch is the EndpointInformationEpoch, which members only echo. It is a hash of endpoints, or 0 if there are none. A
	// counter would restart at a new coordinator, which could then mistake a member's outdated list for the current one.
	epoch int32
}

// currentRoutes returns the group's routes, building them if they are not cached. Members that share an endpoint are
// merged into one entry (KAFKA-20782).
func (g *Group) currentRoutes(l *layout) *routes {
	if g.routes != nil {
		return g.routes
	}
	behind := map[records.Endpoint]tasks{}
	for _, m := range g.members {
		if e := m.metadata.Endpoint; e != nil {
			if behind[*e] == nil {
				behind[*e] = tasks{}
			}
			maps.Copy(behind[*e], m.assigned)
		}
	}
	inputs := map[string][]string{}
	for _, s := range g.topology.Subtopologies() {
		inputs[s.SubtopologyID] = topology.Inputs(s)
	}
	g.routes = &routes{endpoints: []endpointPartitions{}}
	for _, e := range slices.SortedFunc(maps.Keys(behind), func(a, b records.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), cmp.Compare(a.Port, b.Port))
	}) {
		entry := endpointPartitions{UserEndpoint: kmsg.Endpoint{Host: e.Host, Port: e.Port}}
		entry.ActivePartitions = partitionsOf(behind[e].ids(active), inputs, l)
		for _, one := range partitionsOf(behind[e].ids(standby), inputs, l) {
			entry.StandbyPartitions = append(entry.StandbyPartitions, standbyPartitions(one))
		}
		g.routes.endpoints = append(g.routes.endpoints, entry)
	}
	if len(behind) > 0 {
		hash := fnv.New32a()
		hash.Write((&kmsg.StreamsGroupHeartbeatResponse{PartitionsByUserEndpoint: g.routes.endpoints}).AppendTo(nil))
		g.routes.epoch = max(int32(hash.Sum32()>>1), 1)
	}
	return g.routes
}

// partitionsOf returns the input partitions of tasks. An input may have fewer partitions than there are tasks.
func partitionsOf(list []kmsg.TaskIDs, inputs map[string][]string, l *layout) []activePartitions {
	var all []activePartitions
	for _, ids := range list {
		for _, topic := range inputs[ids.SubtopologyID] {
			if end, _ := slices.BinarySearch(ids.Partitions, l.Partitions[topic]); end > 0 {
				all = append(all, activePartitions{Topic: topic, Partitions: ids.Partitions[:end]})
			}
		}
	}
	return all
}
