package scale

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Cluster is running nodes and their store. The embedded host is the first node.
type Cluster struct {
	*testbed.Host
	Hosts []*testbed.Host
	Store *Store
}

// Run starts a number of nodes with some broker settings, and calls body in fake time.
func Run(t *testing.T, nodes int, settings []string, body func(*Cluster)) {
	RunWith(t, nodes, settings, thresholds.Overrides{}, body)
}

// RunWith is Run with other thresholds.
func RunWith(t *testing.T, nodes int, settings []string, overrides thresholds.Overrides, body func(*Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		w, c := testbed.NewWorld(t), &Cluster{Store: NewStore()}
		w.DefaultTimers = true
		distant := objectstoretest.At(objectstoretest.NewDistant(1))
		for id := 1; id <= nodes; id++ {
			h := w.NewHost(fmt.Sprint("n", id), c.Store, append(nodeSettings(id, nodes), settings...)...)
			h.Equip = func(d *firn.Dependencies) {
				d.Bucket, d.PebbleFS, d.Thresholds = machine.AsOpened(h.Bucket), unsynced{d.PebbleFS}, overrides
			}
			h.Bucket.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: distant})
			w.Network.Delay(h.Name, testbed.ClientHost, 20*time.Microsecond) // the default would limit the rate
			c.Hosts = append(c.Hosts, h)
		}
		c.Host = c.Hosts[0]
		testbed.OnAll(c.Hosts, (*testbed.Host).Start)
		c.Must(retry.Sleep(c.Context(), 10*time.Second))
		body(c)
	})
}

func nodeSettings(id, nodes int) []string {
	settings := []string{"firn.object.store=s3://source", testbed.NoBackup} // the tests count all requests and bytes
	if nodes == 1 {
		return settings
	}
	var voters []string
	for voter := 1; voter <= nodes; voter++ {
		voters = append(voters, fmt.Sprintf("%d@n%[1]d:9093", voter))
	}
	return append(settings, fmt.Sprint("node.id=", id), "process.roles=broker,controller",
		fmt.Sprint("default.replication.factor=", min(nodes, 3)), "min.insync.replicas=2",
		"controller.quorum.voters="+strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		fmt.Sprintf("listeners=PLAINTEXT://n%d:9092,CONTROLLER://n%[1]d:9093", id))
}

// Metric returns the sum of all series whose names start with a prefix, on all nodes.
func (c *Cluster) Metric(prefix string) (sum float64) {
	for _, h := range c.Hosts {
		_, text := h.HTTP("GET", "/metrics", "")
		for line := range strings.Lines(text) {
			if strings.HasPrefix(line, prefix) {
				value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
				c.Must(err)
				sum += value
			}
		}
	}
	return sum
}

// History makes up the objects of a partition, and returns its manifest.
type History func(topic string, partition kafka.TopicIDPartition) []command.Item

// Seed creates a tiered topic with unlimited retention, whose partitions have a history.
func (c *Cluster) Seed(name string, partitions int, history History) kafka.TopicID {
	const partitionsPerCommand = 5 // raft reads its oldest command every ten seconds, which would distort allocations
	c.Create(name+"-placement", int32(len(c.Hosts)))
	c.Must(retry.Sleep(c.Context(), time.Second))
	placement, _ := c.Image().Topic(name + "-placement")
	// The id decides which partitions share a checkpoint shard, so it must be the same in runs that are compared.
	digest := sha256.Sum256([]byte(name))
	id := kafka.TopicID(digest[:])
	for first := 0; first < partitions; first += partitionsPerCommand {
		topic := command.RestoredTopic{
			ID: id, Name: name, First: int32(first), Origins: []kafka.UUID{c.Image().ClusterID},
			Configs: map[string]string{"remote.storage.enable": "true", "retention.ms": "-1"},
		}
		for p := first; p < min(first+partitionsPerCommand, partitions); p++ {
			items := history(name, kafka.TopicIDPartition{ID: id, Partition: int32(p)})
			sum, like := command.Summarize(items), placement.Partitions[p%len(c.Hosts)]
			topic.Partitions = append(topic.Partitions, command.RestoredPartition{
				Replicas: like.Replicas, Directories: like.Directories, LeaderEpoch: 1, Tiered: true, End: sum.EndOffset,
				Version: 1, Segments: sum.Segments, Bytes: sum.ObjectBytes, Items: items,
			})
		}
		results, err := c.Inspect().Propose(c.Ctx(), command.RestoreTopics{Topics: []command.RestoredTopic{topic}})
		c.Must(err)
		c.Must(results.([]command.TopicResult)[0].Err)
	}
	c.Must(retry.Sleep(c.Context(), time.Minute)) // the logs read their newest tails
	c.Store.TakeUsage()
	return id
}
