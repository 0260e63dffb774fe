package testbed

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// SharedStore is the URL of Cluster.Bucket.
const SharedStore = "s3://shared"

// Member is a host of a Cluster. Changes of its fields apply at the next start, except for the atomic ones.
type Member struct {
	*Host
	ID        int                    // of the host
	NodeID    int                    // the same, unless it is a copy of another node
	PowerCuts int                    // part of the boot id
	Store     string                 // firn.object.store; any but SharedStore is the bucket of its Disks
	Ahead     atomic.Int64           // how far its wall clock is ahead, in nanoseconds
	Slow      atomic.Int64           // added to Cluster.LogSyncs, in nanoseconds
	Hung      *HungDisks             // nil if its disks cannot hang
	FailFile  func(vfs.Op) error     // may fail operations on its logs
	Features  []command.FeatureRange // of another release, or nil

	struck chan struct{} // signals that a fault has hit a request to the bucket
}

// HostName returns the name of a member's host.
func HostName(id int) string { return fmt.Sprint("n", id) }

// Address returns the address of a member's listener for clients.
func Address(id int) string { return HostName(id) + ":9092" }

// Member returns a member, and adds it with empty disks if it is new.
func (c *Cluster) Member(id int) *Member {
	m := c.Members[id]
	if m == nil {
		m = &Member{
			Host: c.NewHost(HostName(id), c.Bucket), ID: id, NodeID: id, Store: SharedStore, struck: make(chan struct{}, 1),
		}
		m.defaults = func() []string { return c.settingsOf(m) }
		m.Equip = func(d *firn.Dependencies) { c.equip(m, d) }
		c.Members[id] = m
	}
	return m
}

// settingsOf returns the settings that a member gets from its cluster, in the style of Kafka's KRaft examples.
func (c *Cluster) settingsOf(m *Member) []string {
	voters := make([]string, len(c.Voters))
	for i, id := range c.Voters {
		voters[i] = fmt.Sprintf("%d@%s:9093", id, HostName(id))
	}
	settings := []string{
		fmt.Sprint("node.id=", m.NodeID), "process.roles=broker", "controller.quorum.voters=" + strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"advertised.listeners=PLAINTEXT://" + Address(m.ID),
		"log.retention.check.interval.ms=1000", "remote.log.manager.task.interval.ms=1000",
		"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2",
	}
	if slices.Contains(c.Voters, m.NodeID) {
		settings = append(settings, "process.roles=broker,controller",
			fmt.Sprintf("listeners=PLAINTEXT://%s:9092,CONTROLLER://%[1]s:9093", m.Name))
	}
	if m.Store != "" {
		settings = append(settings, "firn.object.store="+m.Store)
	}
	return append(settings, c.Settings...)
}

// equip lets the cluster inject faults into a member's dependencies.
func (c *Cluster) equip(m *Member, d *firn.Dependencies) {
	if logSyncs := c.LogSyncs; logSyncs > 0 {
		d.FS = vfs.NewSlowSync(d.FS, func() time.Duration { return logSyncs + time.Duration(m.Slow.Load()) })
	}
	if m.FailFile != nil {
		d.FS = vfs.NewFaulty(d.FS, m.FailFile)
	}
	if m.Hung != nil {
		d.FS, d.PebbleFS = m.Hung.wrap(d.FS, d.PebbleFS)
	}
	bucket := c.Bucket
	if m.Store != SharedStore {
		bucket = m.Disks.Bucket
	}
	m.Bucket = objectstoretest.NewFaulty(bucket, m.noteFault) // a crashed process keeps the old one, which rejects it
	if c.BucketFault != nil {
		m.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: *c.BucketFault})
	}
	d.Bucket, d.Features = machine.AsOpened(m.Bucket), m.Features
	d.Network = firewalled{staleNames{d.Network, &c.WrongAddresses}, &c.Firewall}
	d.Boot = [16]byte{byte(m.ID), byte(m.PowerCuts), 1}
	d.Now = func() time.Time { return time.Now().Add(time.Duration(m.Ahead.Load())) }
	*d = c.Exports.addTo(*d, m.Name)
}
