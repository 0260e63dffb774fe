package metrics

import (
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// NodeCollector exports the broker's state and the controller's view of the cluster, under Kafka's metric names:
//
//	kafka_server_kafkaserver_brokerstate (1 starting, 3 running, 6 stopping)
//	kafka_controller_kafkacontroller_{activecontrollercount,globaltopiccount,globalpartitioncount,
//	    offlinepartitionscount,preferredreplicaimbalancecount,activebrokercount,fencedbrokercount}
//	kafka_controller_controllerstats_{leaderelectionrateandtimems_count,uncleanleaderelections_total,
//	    electionfromeligibleleaderreplicas_total}
//
// Unless the node is the active controller, the kafkacontroller gauges are 0 and the election counters do not grow.
type NodeCollector struct {
	node  kafka.BrokerID
	image func() *image.Image
	state func() BrokerState

	before *image.Image // the image of the previous call of Apply

	elections, eligibleElections, uncleanElections atomic.Int64

	brokerState, activeController, topics, partitions, offline, imbalance, brokers, fenced *prometheus.Desc

	elected, eligible, unclean *prometheus.Desc
}

// NewNodeCollector returns a NodeCollector. state returns the broker's lifecycle state, and is nil on a dedicated
// controller. Elections are counted from the first call of Apply.
func NewNodeCollector(node kafka.BrokerID, img func() *image.Image, state func() BrokerState) *NodeCollector {
	controller := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_controller_kafkacontroller_"+name, help, nil, nil)
	}
	return &NodeCollector{
		node: node, image: img, state: state,
		brokerState: prometheus.NewDesc("kafka_server_kafkaserver_brokerstate",
			"Broker state: 1 starting, 3 running, 6 shutting down.", nil, nil),
		activeController: controller("activecontrollercount", "1 if this node is the active controller, otherwise 0."),
		topics:           controller("globaltopiccount", "Number of topics in the cluster."),
		partitions:       controller("globalpartitioncount", "Number of partitions in the cluster."),
		offline:          controller("offlinepartitionscount", "Number of partitions without a leader."),
		imbalance: controller("preferredreplicaimbalancecount", "Number of partitions whose leader is not the "+
			"preferred replica."),
		brokers: controller("activebrokercount", "Number of active brokers."),
		fenced:  controller("fencedbrokercount", "Number of registered brokers that are fenced."),
		elected: prometheus.NewDesc("kafka_controller_controllerstats_leaderelectionrateandtimems_count",
			"Number of partition leader elections.", nil, nil),
		eligible: prometheus.NewDesc("kafka_controller_controllerstats_electionfromeligibleleaderreplicas_total",
			"Elections of a leader from the eligible leader replicas, which are outside the ISR but have all committed records.",
			nil, nil),
		unclean: prometheus.NewDesc("kafka_controller_controllerstats_uncleanleaderelections_total",
			"Unclean leader elections, which may lose committed records.", nil, nil),
	}
}

// Describe implements prometheus.Collector.
func (c *NodeCollector) Describe(descriptions chan<- *prometheus.Desc) {
	for _, description := range []*prometheus.Desc{
		c.brokerState, c.activeController, c.topics, c.partitions, c.offline, c.imbalance, c.brokers, c.fenced,
		c.elected, c.eligible, c.unclean,
	} {
		descriptions <- description
	}
}

// BrokerState is a broker's lifecycle state, with Kafka's numbers.
type BrokerState int

// The states of a broker.
const (
	Starting BrokerState = 1
	Running  BrokerState = 3
	Stopping BrokerState = 6
)

// Collect implements prometheus.Collector.
func (c *NodeCollector) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(description *prometheus.Desc, value int) {
		metrics <- prometheus.MustNewConstMetric(description, prometheus.GaugeValue, float64(value))
	}
	if c.state != nil {
		gauge(c.brokerState, int(c.state()))
	}
	img := c.image()
	var counts image.Counts
	active := 0
	if img.Controller == c.node {
		active, counts = 1, img.Counts()
	}
	gauge(c.activeController, active)
	gauge(c.topics, counts.Topics)
	gauge(c.partitions, counts.Partitions)
	gauge(c.offline, counts.Leaderless)
	gauge(c.imbalance, counts.NotPreferred)
	gauge(c.brokers, counts.Brokers-counts.Fenced)
	gauge(c.fenced, counts.Fenced)
	for description, count := range map[*prometheus.Desc]*atomic.Int64{
		c.elected: &c.elections, c.eligible: &c.eligibleElections, c.unclean: &c.uncleanElections,
	} {
		metrics <- prometheus.MustNewConstMetric(description, prometheus.CounterValue, float64(count.Load()))
	}
}

// Apply observes a metadata change. On the controller it counts leader elections, including unclean ones.
func (c *NodeCollector) Apply(img *image.Image, delta image.Delta) {
	before := c.before
	c.before = img
	if delta.Reset || before == nil || img.Controller != c.node {
		return
	}
	for _, tp := range delta.PartitionsChanged {
		old, existed := before.PartitionByID(tp)
		next, exists := img.PartitionByID(tp)
		if !existed || !exists || next.Leader == old.Leader || next.Leader == kafka.NoBroker {
			continue
		}
		c.elections.Add(1)
		kept := next.Directory(next.Leader) == old.Directory(next.Leader)
		switch {
		case kept && (slices.Contains(old.ISR, next.Leader) || slices.Contains(old.Restarted, next.Leader)):
		case kept && slices.Contains(old.Eligible, next.Leader):
			c.eligibleElections.Add(1)
		default:
			c.uncleanElections.Add(1)
		}
	}
}
