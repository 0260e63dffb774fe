package health

import (
	"slices"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Self is the result of a node's check of its own disks and connectivity.
type Self struct {
	Sickness image.Sickness `json:",omitempty"` // the problem with the node's disks, if any
	Detail   string         `json:",omitempty"`
	Isolated bool           `json:",omitempty"`
}

// unhealthyNodes reports the nodes that are running but cannot serve. It consults the metadata as well as the nodes'
// reports, because such a node may not send a report.
func (j *judge) unhealthyNodes() {
	sick, details := map[image.Sickness]*subject{}, map[image.Sickness]string{}
	for _, sickness := range []image.Sickness{image.SlowDisk, image.FullDisk, image.Unreachable} {
		s, first := j.nodesWith(func(r *Report) bool { return r.Self.Sickness == sickness })
		for _, broker := range j.Image.AliveBrokers() {
			if broker.Sickness == sickness {
				s.addBroker(broker.ID)
			}
		}
		sick[sickness] = about(s.brokers)
		if first != nil {
			details[sickness] = because(first.Self.Detail)
		}
	}
	s := sick[image.SlowDisk]
	severity, effect := j.unhealthyEffect(s.brokers)
	j.find("nodes_disk_slow", severity, s,
		"A disk of "+ids("node", s.brokers)+" hangs or is very slow"+details[image.SlowDisk]+". "+effect,
		"Check the disk, its volume and the kernel log there. A node recovers automatically when its disk responds again. "+
			"Do not restart or wipe other nodes in the meantime.")
	s = sick[image.FullDisk]
	severity, effect = j.unhealthyEffect(s.brokers)
	j.find("nodes_disk_full", severity, s,
		"A disk of "+ids("node", s.brokers)+" is full"+details[image.FullDisk]+". "+effect,
		"Free space there or enlarge the volume; do not delete firn's files. A node recovers automatically when it has "+
			"space.")
	s = sick[image.Unreachable]
	severity, effect = j.unhealthyEffect(s.brokers)
	j.find("brokers_unreachable", severity, s,
		"Other brokers cannot connect to "+ids("broker", s.brokers)+", although the controller receives {its|their} "+
			"heartbeats. "+effect,
		"Check firewalls, routes and the advertised address of the listener `inter.broker.listener.name`. A broker "+
			"recovers automatically when all other brokers can reach it.")
	s, _ = j.nodesWith(func(r *Report) bool { return r.Self.Isolated })
	j.find("brokers_isolated", view.Critical, s,
		ids("broker", s.brokers)+" can reach neither the controller nor any other broker, and {rejects|reject} writes with "+
			"acks=all to replicated partitions.",
		"Check the network there, and whether the other nodes are running. Query one of them for the health of the cluster.")
}

// handedOverFullDisk reports whether the node has a full disk but leads no partitions, in which case it has no produce
// requests to reject.
func (j *judge) handedOverFullDisk(report *Report) bool {
	return report.Self.Sickness == image.FullDisk && j.ledBy(report.Node) == 0
}

// ledBy counts the partitions led by any of the given nodes.
func (j *judge) ledBy(nodes ...kafka.BrokerID) (led int) {
	if len(nodes) == 0 {
		return 0
	}
	for topic := range j.Image.Topics() {
		for _, p := range topic.Partitions {
			if slices.Contains(nodes, p.Leader) {
				led++
			}
		}
	}
	return led
}

// unhealthyEffect returns the severity of a finding about unhealthy nodes, and a sentence on whether they still lead
// partitions. The finding is critical if they do.
func (j *judge) unhealthyEffect(nodes []kafka.BrokerID) (severity, effect string) {
	led := j.ledBy(nodes...)
	if led == 0 {
		return view.Warning, "{It leads|They lead} no partitions in the meantime."
	}
	return view.Critical, "{It still leads|They still lead} " + human.Count(led, "partition") +
		" without a healthy in-sync replica."
}
