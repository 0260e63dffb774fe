//go:build integration

package scale

import (
	"flag"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/attach"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

var reference = flag.Int("reference", 0, "run the hour on three brokers with that many active partitions")

const (
	// historyDays is seven years. It leaves 96 entries in the top level of a manifest, which is their average.
	historyDays = 7*365 + 1
	// rollSoon spares a first hour without uploads.
	rollSoon = "firn.tier.roll.ms=60000"
)

// site is a cluster in which each active partition uploads one segment an hour.
type site struct {
	nodes, active, idle, days int
	expiring                  bool // each active partition also hides one segment an hour, and removes one
}

// hour is what an hour has cost.
type hour struct {
	usage                  Usage
	allocations, allocated int64
}

func (h hour) puts(part Part) Count { return h.usage[Request{objectstore.OpPut, part}] }

func describe(usage Usage) string {
	var lines []string
	for request, count := range usage {
		lines = append(lines, fmt.Sprintf("%s %s: %d, %d KB", request.Operation, request.Part, count.Requests, count.Bytes/1000))
	}
	slices.Sort(lines)
	return strings.Join(lines, "; ")
}

// traffic writes one record to each partition, evenly over an hour, and waits for the rest of that hour.
func traffic(c *Cluster, client *kgo.Client, partitions int) {
	const minutes = 57 // the last uploads end within the hour
	begun := time.Now()
	for p := range partitions {
		time.Sleep(time.Until(begun.Add(minutes * time.Minute * time.Duration(p) / time.Duration(partitions))))
		c.Must(c.Send(client, "active", int32(p), "record"))
	}
	time.Sleep(time.Until(begun.Add(time.Hour)))
}

// startExpiring limits the retention to the length of the history, and waits for the steady state. The short undo time
// is the worst case: with the default, several hours of hidden segments are removed together.
func startExpiring(c *Cluster, days int) {
	const undo = 10 * time.Minute
	c.Must(c.Alter("active", "firn.undo.ms", fmt.Sprint(undo.Milliseconds())),
		c.Alter("active", "retention.ms", fmt.Sprint((days*24-2)*hourMillis)))
	time.Sleep(undo + 12*time.Minute) // for two runs of retention and a checkpoint
}

func remoteSegments(c *Cluster) (count int64) {
	topic, _ := c.Image().Topic("active")
	for _, partition := range topic.Partitions {
		count += partition.Tier.Segments
	}
	return count
}

func (s site) run(t *testing.T, then func(*Cluster)) (h hour) {
	Run(t, s.nodes, []string{rollSoon}, func(c *Cluster) {
		history := c.Hourly(s.days, OldestParts)
		c.Seed("idle", s.idle, history)
		c.Seed("active", s.active, history)
		client := c.Client()
		time.Sleep(6 * time.Minute) // for a checkpoint, and the first run of periodic work
		if s.expiring {
			startExpiring(c, s.days)
		}
		c.Store.TakeUsage()
		remote := remoteSegments(c)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		traffic(c, client, s.active)
		runtime.ReadMemStats(&after)
		h = hour{c.Store.TakeUsage(), int64(after.Mallocs - before.Mallocs), int64(after.TotalAlloc - before.TotalAlloc)}
		c.Logf("%+v: %s; %d allocations, %d MB", s, describe(h.usage), h.allocations, h.allocated/1e6)
		c.Equal("uploads", h.puts(Data).Requests, int64(s.active))
		if s.expiring { // the runs of retention may fall on either side of the hour's ends
			atMost(c.T, "segments that the hour has added", remoteSegments(c)-remote, int64(s.active/10))
		}
		client.Close()
		if then != nil {
			then(c)
		}
	})
	return h
}

func atMost(t *testing.T, what string, got, limit int64) {
	t.Helper()
	t.Logf("%s: %d, at most %d", what, got, limit)
	if got > limit {
		t.Errorf("%s: %d is above the limit of %d", what, got, limit)
	}
}

//suite:release
func TestAnHourCostsTheSameWithYearsOfHistoryAndManyIdlePartitions(t *testing.T) {
	s := site{nodes: 1, active: 60, idle: 30, days: 1}
	if *reference > 0 {
		s = site{nodes: 3, active: *reference, idle: *reference / 25, days: 1}
	}
	young := s.run(t, nil)
	s.days = historyDays
	old := s.run(t, func(c *Cluster) {
		checkReadReplica(c)
		checkRestore(c)
	})
	s.expiring = true
	expiring := s.run(t, nil)
	added := int64(9 * s.idle)
	s.idle, s.expiring = 10*s.idle, false
	wide := s.run(t, nil)
	uploads := int64(s.active)
	for _, h := range []hour{old, expiring, wide} {
		atMost(t, "checkpoint bytes for an upload", (h.puts(Shard).Bytes+h.puts(Other).Bytes)/uploads, 150_000)
	}
	compareRequests(t, "history", young, old, 0)
	compareRequests(t, "idle partitions", old, wide, added)
	// Each node reads a manifest once for each change, and the controller checks its checkpoint. Neither grows beyond the
	// 400 items that a top level can have. An idle partition is still looked at: by its upload task, and by retention.
	replicas, idleReplicas := int64(s.nodes*(s.active+s.idle/10)), int64(s.nodes)*added
	atMost(t, "allocations for the history of a replica", (old.allocations-young.allocations)/replicas, 2000)
	atMost(t, "bytes allocated for the history of a replica", (old.allocated-young.allocated)/replicas, 600_000)
	atMost(t, "allocations for an idle replica", (wide.allocations-old.allocations)/idleReplicas, 5000)
	atMost(t, "bytes allocated for an idle replica", (wide.allocated-old.allocated)/idleReplicas, 1e6)
}

// compareRequests allows a tenth more requests of each class. Only the check of the newest checkpoint, which an hour can
// have twice, reads shards of the added partitions.
func compareRequests(t *testing.T, with string, base, other hour, added int64) {
	for request := range other.usage {
		limit := base.usage[request].Requests * 11 / 10
		if request == (Request{objectstore.OpGet, Shard}) {
			limit += 2 * added
		}
		if got := other.usage[request].Requests; got > limit {
			t.Errorf("with %s, %d requests of the class %v instead of %d", with, got, request, base.usage[request].Requests)
		}
	}
}

// newHost returns another host that reaches the cluster's store with the same latency.
func newHost(c *Cluster, name string, own objectstore.Bucket) (*testbed.Host, objectstore.Bucket) {
	distant := objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.At(objectstoretest.NewDistant(1))}
	return c.NewHost(name, own), machine.AsOpened(objectstoretest.NewFaulty(c.Store, nil, distant))
}

// awaitRecord reads the record of traffic from partition 0, and checks the time since begun.
func awaitRecord(c *Cluster, h *testbed.Host, what string, begun time.Time) {
	offset := int64(historyDays*24-1)*OffsetsPerHour + 1
	client := h.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"active": {0: kgo.NewOffset().At(offset)}}))
	defer client.Close()
	fetches := client.PollFetches(c.Ctx())
	c.Must(fetches.Err())
	c.Equal("first record", string(fetches.Records()[0].Value), "record")
	atMost(c.T, what+" in ms", time.Since(begun).Milliseconds(), 30_000)
	c.Logf("%s: %s", what, describe(c.Store.TakeUsage()))
}

func checkReadReplica(c *Cluster) {
	replica, source := newHost(c, "replica", objectstore.NewMemory())
	replica.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return source } }
	replica.Start()
	defer replica.Stop()
	begun := time.Now()
	status, err := replica.Inspect().Attachments().Attach(c.Ctx(), attach.Request{URL: "s3://source"})
	c.Must(err)
	c.Equal("error", status.Error, "")
	awaitRecord(c, replica, "the first record of a read replica", begun)
}

func checkRestore(c *Cluster) {
	cluster := c.Image().ClusterID
	testbed.OnAll(c.Hosts, func(h *testbed.Host) { h.Crash(machine.LoseNothing) })
	restored, store := newHost(c, "restored", c.Store)
	restored.Settings = []string{"firn.object.store=s3://source"}
	c.Logs = io.Discard // its verification reports the objects that the made-up history lacks
	restored.Equip = func(d *firn.Dependencies) { d.Bucket = store }
	c.Store.TakeUsage()
	begun := time.Now()
	// The reference has 319 million segments, whose check would take 40 minutes.
	restored.RestoreWith(firn.RestoreOptions{Cluster: cluster, AllowDamaged: true, SkipCheck: *reference > 0})
	defer restored.Stop()
	awaitRecord(c, restored, "the first record after a restore", begun)
}
