//go:build integration

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/firnlog/firn"
	product "github.com/firnlog/firn/node"
)

// metadataAgrees checks that all nodes have the same metadata at the same index, whether they got it from the log, from
// a snapshot or from their disks.
func metadataAgrees(a *actor) {
	a.on(checking, func(a *actor) {
		var processes []*firn.Node
		a.within(time.Minute, "all nodes have applied the same commands", func() error {
			sleepAlone(time.Millisecond)
			var indexes []uint64
			processes = nil
			for _, n := range a.nodes() {
				if process := n.serving(); process != nil {
					processes, indexes = append(processes, process), append(indexes, product.Inspect(process).Image().Index)
				}
			}
			if slices.Min(indexes) != slices.Max(indexes) {
				return fmt.Errorf("the indexes are %v", indexes)
			}
			return nil
		})
		first := describeMetadata(a, processes[0])
		for _, process := range processes[1:] {
			other := describeMetadata(a, process)
			if !slices.Equal(first, other) {
				a.failf("only %s has %q, and only %s has %q", processes[0].HTTPAddr(), linesOnlyIn(first, other),
					process.HTTPAddr(), linesOnlyIn(other, first))
			}
		}
	})
}

func linesOnlyIn(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}

// describeMetadata returns a node's metadata as sorted lines.
func describeMetadata(a *actor, process *firn.Node) (lines []string) {
	inspector := product.Inspect(process)
	img := inspector.Image()
	add := func(values ...any) { lines = append(lines, fmt.Sprintf("%+v", values)) }
	add(img.ClusterID, img.NextProducerID, img.ElapsedMs, img.Voters)
	add(slices.Collect(img.ACLs()), slices.Collect(img.Quotas()), slices.Collect(img.Credentials()))
	for _, feature := range img.Features() {
		add(feature, img.FeatureLevel(feature))
	}
	for _, name := range img.BrokerConfigNames() {
		add(name, img.BrokerConfig(name))
	}
	for _, name := range img.GroupConfigNames() {
		add(name, img.GroupConfig(name))
	}
	for _, registered := range img.Brokers {
		broker, rack := *registered, ""
		if broker.Rack != nil {
			broker.Rack, rack = nil, *broker.Rack
		}
		add(broker, rack)
	}
	for topic := range img.TopicInfos() {
		if topic.Link != nil {
			add(topic.Name, *topic.Link)
			topic.Link = nil
		}
		add(topic)
	}
	for _, link := range img.Links() {
		add(*link)
	}
	for _, p := range placedIn(img) {
		state := *p.Partition
		state.Tier = nil
		add(p.name(), state)
		if p.Tier != nil {
			tier, items, err := inspector.Items(p.id)
			a.must("read a manifest", err)
			reserved, err := inspector.Reserved(p.id)
			a.must("list reservations", err)
			add(p.name(), *p.Tier, *tier, items, len(reserved))
		}
	}
	garbage, err := inspector.Garbage()
	a.must("list the garbage", err)
	for _, piece := range garbage {
		add(piece)
	}
	slices.Sort(lines)
	return lines
}
