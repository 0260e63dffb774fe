package image

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// StaticConfigName returns the name of the broker config resource under which a node publishes the cluster-wide
// settings from its configuration file. The name is a negative number, which no broker has as its id.
func StaticConfigName(node kafka.BrokerID) string { return strconv.Itoa(-1 - int(node)) }

// DefaultsName is the name of the broker config resource with the defaults that a cluster recorded when it got its
// object store (settings.BrokerLayers.Defaults). No request can name it, and checkpoints preserve it.
const DefaultsName = "+1"

// VerifiedStoreKey is the setting, under StaticConfigName, by which a node shows that it has verified the cluster's
// object store, and would upload to it.
const VerifiedStoreKey = "store.verified"

// AnonymousTLSKey is the setting, under StaticConfigName, that lists the names of a broker's TLS listeners that need no
// login. The registration shows only their protocol.
const AnonymousTLSKey = "anonymous.tls.listeners"

// DefaultMinimum returns the partition's minimum ISR size in a cluster where nobody sets min.insync.replicas. It is not
// raised while the ISR has one member, because that would stop producers.
func (p *Partition) DefaultMinimum() int32 {
	if len(p.Replicas)-len(p.Adding) < settings.ClusterReplicas || max(p.Minimum(), len(p.ISR)) < settings.ClusterMinimum {
		return 1
	}
	return settings.ClusterMinimum
}

// Inherited returns the layers of broker settings as they apply to the topic.
func (t *Topic) Inherited(layers settings.BrokerLayers) settings.BrokerLayers {
	minimum := int32(settings.ClusterMinimum)
	for _, p := range t.Partitions {
		minimum = min(minimum, p.DefaultMinimum())
	}
	return layers.WithDefaultMinimum(minimum)
}

// CordonedDirectoriesKey is the setting, under StaticConfigName, that lists the ids of a broker's log directories that
// get no new replicas.
const CordonedDirectoriesKey = "cordoned.directories"

// OpenDirectories returns the log directories of a broker that are online and not cordoned.
func (i *Image) OpenDirectories(broker *Broker) []kafka.UUID {
	cordoned := i.BrokerConfig(StaticConfigName(broker.ID))[CordonedDirectoriesKey]
	if cordoned == "" {
		return broker.Directories
	}
	return slices.DeleteFunc(slices.Clone(broker.Directories), func(id kafka.UUID) bool {
		return strings.Contains(cordoned, id.String())
	})
}

// Cordoned returns the ids of the brokers that are being drained.
func (i *Image) Cordoned() []kafka.BrokerID {
	return settings.ParseBrokerIDs[kafka.BrokerID](i.BrokerConfig("")[settings.CordonedBrokers])
}

// AllCordoned reports whether all log directories of a broker are cordoned.
func (i *Image) AllCordoned(broker *Broker) bool {
	return len(broker.Directories) > 0 && len(i.OpenDirectories(broker)) == 0
}

func isStaticConfigName(name string) bool { return strings.HasPrefix(name, "-") }

// StaticConfigNodes returns the nodes that have stored settings under StaticConfigName.
func (i *Image) StaticConfigNodes() []kafka.BrokerID {
	var nodes []kafka.BrokerID
	for name := range i.brokerConfigs {
		if isStaticConfigName(name) {
			number, _ := strconv.Atoi(name) // the state machine accepts only numbers
			nodes = append(nodes, kafka.BrokerID(-1-number))
		}
	}
	slices.Sort(nodes)
	return nodes
}

// PublishesSettings reports whether a node is a member of a multi-node cluster and keeps its settings under
// StaticConfigName up to date. A standalone node registers no features.
func (i *Image) PublishesSettings(node kafka.BrokerID) bool {
	if broker, registered := i.Broker(node); registered {
		return len(i.Voters) > 0 && len(broker.Features) > 0
	}
	return slices.ContainsFunc(i.Voters, func(voter Voter) bool { return voter.ID == node })
}

// SameSettings reports whether Settings and BrokerConfig are certain to return the same values for both images. It
// compares brokers and their settings by pointer, since they are immutable, so it may return false for equal settings.
func (i *Image) SameSettings(other *Image) bool {
	return reflect.ValueOf(i.brokerConfigs).UnsafePointer() == reflect.ValueOf(other.brokerConfigs).UnsafePointer() &&
		slices.Equal(i.Brokers, other.Brokers) && slices.Equal(i.Voters, other.Voters)
}

// Settings returns the cluster-wide settings of all brokers and voters.
func (i *Image) Settings() settings.Cluster {
	cluster := settings.Cluster{DynamicDefault: i.BrokerConfig(""), Defaults: i.BrokerConfig(DefaultsName)}
	add := func(id kafka.BrokerID) {
		node := settings.Node{ID: int32(id), Dynamic: i.BrokerConfig(strconv.Itoa(int(id)))}
		if i.PublishesSettings(id) {
			node.Static = i.BrokerConfig(StaticConfigName(id))
		}
		cluster.Nodes = append(cluster.Nodes, node)
	}
	for _, broker := range i.Brokers {
		add(broker.ID)
	}
	for _, voter := range i.Voters {
		if _, registered := i.Broker(voter.ID); !registered {
			add(voter.ID)
		}
	}
	slices.SortFunc(cluster.Nodes, func(a, b settings.Node) int { return cmp.Compare(a.ID, b.ID) })
	return cluster
}
