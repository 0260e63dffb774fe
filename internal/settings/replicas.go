package settings

import (
	"maps"
	"slices"
	"strconv"
)

// The settings that have other defaults in a cluster than on a single node.
const (
	DefaultReplicationFactor = "default.replication.factor"
	MinInsyncReplicas        = "min.insync.replicas"
)

// The defaults of a cluster. With them, one broker can fail without losing a record or stopping a producer.
const (
	ClusterReplicas = 3
	ClusterMinimum  = 2 // applies only to partitions with at least ClusterReplicas
)

// Replicated returns layers with the defaults of a cluster, for the settings that no node sets.
func (c Cluster) Replicated(layers BrokerLayers) BrokerLayers {
	for name, value := range map[string]int{DefaultReplicationFactor: ClusterReplicas, MinInsyncReplicas: ClusterMinimum} {
		if _, own := layers.Lookup(name); !own && len(c.Set(name)) == 0 {
			layers = layers.withDefault(name, value)
		}
	}
	return layers
}

// Set returns the values to which nodes explicitly set a cluster-wide setting.
func (c Cluster) Set(name string) (values []string) {
	for _, n := range c.Nodes {
		if value, explicit := canonicalValue(c.layersOf(n), name); explicit && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

func (l BrokerLayers) withDefault(name string, value int) BrokerLayers {
	defaults := map[string]string{}
	maps.Copy(defaults, l.Defaults)
	defaults[name] = strconv.Itoa(value)
	l.Defaults = defaults
	return l
}

// WithDefaultMinimum returns the layers from which one topic inherits. minimum replaces ClusterMinimum, if that is the
// default.
func (l BrokerLayers) WithDefaultMinimum(minimum int32) BrokerLayers {
	if l.Defaults[MinInsyncReplicas] == "" {
		return l
	}
	return l.withDefault(MinInsyncReplicas, int(minimum))
}

// ResolveMinInsyncReplicas resolves only a topic's min.insync.replicas. It is cheaper than ResolveTopic, which matters
// because a new controller needs the value for every topic. The result is 0 if the default of a cluster applies, which
// depends on the partition.
func ResolveMinInsyncReplicas(overrides map[string]string, layers BrokerLayers) (int32, error) {
	if _, set := overrides[MinInsyncReplicas]; !set && layers.Defaults[MinInsyncReplicas] != "" {
		return 0, nil
	}
	r := topicReader{overrides: overrides, broker: layers.Lookup}
	minimum := r.int(MinInsyncReplicas)
	return minimum, r.err
}
