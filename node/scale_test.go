package node

import (
	"context"
	"fmt"
	"math"
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/crowd"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/objectstore"
)

// crowded is a whole node that is the controller of a hundred brokers, which do not run.
type crowded struct {
	*Node
	tb     testing.TB
	shape  crowd.Shape
	client *kgo.Client
	used   int // partitions: each change takes the next one
}

func startCrowded(tb testing.TB, shape crowd.Shape) *crowded {
	tb.Helper()
	c, hosts := &crowded{tb: tb, shape: shape}, network.NewMemory()
	cfg, err := config.Load(config.Sources{Set: []string{
		"listeners=PLAINTEXT://broker:9092", "firn.http.listener=broker:9644", "firn.data.dir=data",
		"firn.log.dirs.reserve.bytes=0", "firn.object.store=s3://shared", "broker.session.timeout.ms=3600000",
		"firn.backup.interval.ms=0",
		"firn.tier.checkpoint.interval.ms=3600000",
	}})
	c.must(err)
	c.Node, err = Start(tb.Context(), cfg, Dependencies{
		FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Network: hosts.Host("broker"), Bucket: objectstore.NewMemory(),
	})
	c.must(err)
	tb.Cleanup(func() {
		if err := c.Stop(context.Background()); err != nil {
			tb.Error(err)
		}
	})
	dial := hosts.Host("client").Dial
	c.client, err = kgo.NewClient(kgo.SeedBrokers("broker:9092"),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }))
	c.must(err)
	tb.Cleanup(c.client.Close)
	c.must(crowd.Register(tb.Context(), c.base.Meta))
	for number := range crowd.Brokers {
		c.beat(number)
	}
	c.must(shape.Fill(tb.Context(), c.base.Meta))
	c.beat(0)                    // is answered when the controller has looked at everything
	c.must(c.base.State.Flush()) // as it is after a while, however little there is
	return c
}

func (c *crowded) must(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatal(err)
	}
}

func (c *crowded) ask(request kmsg.Request) kmsg.Response {
	answer, err := c.client.SeedBrokers()[0].Request(c.tb.Context(), request)
	c.must(err)
	return answer
}

func (c *crowded) broker(id kafka.BrokerID) *image.Broker {
	broker, _ := c.base.Meta.Image().Broker(id)
	return broker
}

func (c *crowded) partition(n int) *image.Partition {
	partition, _ := c.base.Meta.Image().PartitionByID(c.shape.Partition(n))
	return partition
}

func (c *crowded) beat(n int) {
	broker := c.broker(crowd.Broker(n))
	c.must(c.partitions.membership.registrar.Beat(c.tb.Context(), controller.Heartbeat{
		ID: broker.ID, Epoch: broker.Epoch, Index: math.MaxUint64, // nobody ever waits for it
	}))
	c.must(c.base.Meta.AwaitWatchers(c.tb.Context())) // as the broker's own request does
}

func (c *crowded) commitSegment(n int) {
	tp, p := c.shape.Partition(n), c.partition(n)
	entry := crowd.Segment(int(p.Tier.Segments))
	for _, cmd := range []command.Command{
		command.ReserveUploads{Partition: tp, LeaderEpoch: p.Epoch, UploadIDs: []kafka.UUID{entry.UploadID}, DeadlineMs: 1 << 40},
		command.CommitSegment{Partition: tp, LeaderEpoch: p.Epoch, Version: p.Tier.Version, Entry: entry},
	} {
		_, err := c.base.Meta.Propose(c.tb.Context(), cmd)
		c.must(err)
	}
}

// isrChange has the leader of a partition ask for other replicas in sync.
func (c *crowded) isrChange(n int, isr []kafka.BrokerID) {
	p := c.partition(n)
	isrChange := command.ISRChange{Partition: c.shape.Partition(n), LeaderEpoch: p.Epoch, PartitionEpoch: p.PartitionEpoch}
	for _, id := range isr {
		isrChange.ISR = append(isrChange.ISR, command.ISRMember{ID: id, Epoch: c.broker(id).Epoch})
	}
	rejections, err := c.partitions.membership.registrar.ChangeISR(
		c.tb.Context(), p.Leader, c.broker(p.Leader).Epoch, []command.ISRChange{isrChange})
	c.must(err)
	c.must(rejections[0])
	c.must(c.base.Meta.AwaitWatchers(c.tb.Context()))
}

func (c *crowded) shrinkISR(n int) { c.isrChange(n, c.partition(n).ISR[:2]) }

func (c *crowded) createTopic(n int) {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("new-", n), -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{
		Replicas: []int32{int32(crowd.Broker(n)), int32(crowd.Broker(n + 1))},
	}}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	if code := c.ask(request).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != 0 {
		c.tb.Fatal(kafka.Errno(code))
	}
}

// move puts another broker in the place of a partition's last replica, from the request to the end.
func (c *crowded) move(n int) {
	tp, before, added := c.shape.Partition(n), c.partition(n), crowd.Broker(n+crowd.Brokers/2)
	topic, _ := c.base.Meta.Image().TopicInfoByID(tp.ID)
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
		Topic: topic.Name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{
			Partition: tp.Partition, Replicas: []int32{int32(before.Replicas[0]), int32(before.Replicas[1]), int32(added)},
		}},
	}}
	if code := c.ask(request).(*kmsg.AlterPartitionAssignmentsResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
		c.tb.Fatal(kafka.Errno(code))
	}
	c.isrChange(n, append(slices.Clone(before.ISR), added))
	c.beat(n)
	if after := c.partition(n); len(after.Replicas) != len(before.Replicas) || !slices.Contains(after.Replicas, added) {
		c.tb.Fatalf("the move to %d has not ended: %+v", added, after)
	}
}

var changesOfACrowd = []struct {
	name string
	do   func(c *crowded, n int)
}{
	{"segment", (*crowded).commitSegment}, {"isr", (*crowded).shrinkISR}, {"topic", (*crowded).createTopic},
	{"heartbeat", (*crowded).beat}, {"move", (*crowded).move},
}

// costs are the bytes that each kind of change allocates on all its way, from the request to the last watcher and the
// controller's look at it: the least of some tries, as the databases flush now and then.
func costs(t *testing.T, shape crowd.Shape) (bytes []uint64) {
	synctest.Test(t, func(t *testing.T) {
		c := startCrowded(t, shape)
		for _, change := range changesOfACrowd {
			tries := make([]uint64, 7)
			for i := range tries {
				var before, after runtime.MemStats
				synctest.Wait()
				runtime.ReadMemStats(&before)
				change.do(c, c.used)
				synctest.Wait()
				runtime.ReadMemStats(&after)
				tries[i] = after.TotalAlloc - before.TotalAlloc
				c.used++
			}
			bytes = append(bytes, slices.Min(tries))
		}
	})
	return bytes
}

// BenchmarkChange has disks and network in memory. It changes each partition once: -benchtime 100x.
func BenchmarkChange(b *testing.B) {
	for _, shape := range []crowd.Shape{
		{Topics: 1, PartitionsOfTopic: 1000, SegmentsOfPartition: 10},
		{Topics: 1, PartitionsOfTopic: 100_000, SegmentsOfPartition: 10},
		{Topics: 100_000, PartitionsOfTopic: 1, SegmentsOfPartition: 10},
	} {
		b.Run(fmt.Sprintf("%dx%d", shape.Topics, shape.PartitionsOfTopic), func(b *testing.B) {
			c := startCrowded(b, shape)
			for _, change := range changesOfACrowd {
				b.Run(change.name, func(b *testing.B) {
					c.tb = b
					b.ReportAllocs()
					for ; b.Loop(); c.used++ {
						if c.used == shape.Topics*shape.PartitionsOfTopic {
							b.Fatal("all partitions have been changed: use -benchtime 100x")
						}
						change.do(c, c.used)
					}
				})
			}
		})
	}
}
