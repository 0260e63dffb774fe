//go:build integration

package security

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// roundTrip sends a request as the client "app", whatever it was told before, and drops the answer.
func roundTrip(conn net.Conn, req kmsg.Request) error {
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("app")).AppendRequest(nil, req, 1)); err != nil {
		return err
	}
	var size int32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, conn, int64(size))
	return err
}

// Each client sends 40 s of its quota in requests of one. Ten are free, and the last is not waited for.
//
// A producer is delayed once, whether or not it honours throttle_time_ms.
func TestQuotaDelaysProducerOnce(t *testing.T) {
	testbed.InScenario(t, 1, nil, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, nil)
		s.SetQuota("client-id", "app", "producer_byte_rate", 20_000)
		for i, acks := range []kgo.Acks{kgo.AllISRAcks(), kgo.NoAck()} {
			client := s.Client(kgo.ClientID("app"), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
			s.TakesSeconds(28, 32, func() {
				for _, record := range testbed.Numbered("events", 0, 0, 40, 20_000) {
					s.Produce(client, record)
				}
				s.ReadTo("events", 0, 0, int64(40*(i+1)))
			})
			s.Sleep(time.Minute)
		}
		conn := testbed.Try(s.Network.Host(testbed.ClientHost).Dial(s.Ctx(), testbed.BrokerAddress)).OrFail(t)
		defer conn.Close()
		s.TakesSeconds(28, 32, func() {
			for range 40 { // what is refused counts, too
				testbed.Must(t, roundTrip(conn, &kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{{
					Topic: "events", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: make([]byte, 20_000)}},
				}}}))
			}
		})
		_, page := s.Get("/metrics")
		if !strings.Contains(page, `firn_quota_entity_throttles_total{client_id="app",ip="",quota="producer_byte_rate",user=""} 9`) {
			t.Error("the metrics do not show some ninety waits of the client")
		}
	})
}

//suite:race
func TestQuotaIsSharedByConnectionsOfEntity(t *testing.T) {
	testbed.InScenario(t, 2, []string{"quota.window.num=2"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 4, nil)
		together := func(do func(partition int32)) {
			var clients sync.WaitGroup
			for partition := range int32(4) {
				clients.Go(func() { do(partition) })
			}
			clients.Wait()
		}
		s.SetQuota("client-id", "app", "producer_byte_rate", 20_000)
		s.SetQuota("client-id", "app", "consumer_byte_rate", 20_000)
		s.TakesSeconds(92, 105, func() {
			together(func(partition int32) {
				client := s.Client(kgo.ClientID("app"), kgo.ProducerBatchMaxBytes(6000))
				s.Produce(client, testbed.Numbered("events", partition, 0, 100, 5000)...)
			})
		})
		read := func() { together(func(partition int32) { s.ReadTo("events", partition, 0, 100, kgo.ClientID("app")) }) }
		s.TakesSeconds(92, 105, read)
		s.SetQuota("client-id", "app", "consumer_byte_rate", 0)
		s.TakesSeconds(0, 1, read)
	})
}

// An address that connects too often delays no other.
func TestQuotaOfOneAddressDelaysNoOther(t *testing.T) {
	testbed.InScenario(t, 3, nil, func(s *testbed.Scenario) {
		s.SetQuota("ip", "192.0.2.1", "connection_creation_rate", 10)
		served := func(host string, connections int) int32 {
			var count atomic.Int32
			var clients sync.WaitGroup
			for range connections {
				conn := testbed.Try(s.Network.Host(host).Dial(t.Context(), testbed.BrokerAddress)).OrFail(t)
				clients.Go(func() {
					defer conn.Close()
					if roundTrip(conn, &kmsg.ApiVersionsRequest{}) == nil {
						count.Add(1)
					}
				})
				s.Sleep(0)
			}
			clients.Wait()
			return count.Load()
		}
		var first, second int32
		s.TakesSeconds(0.1, 0.1, func() { first = served("192.0.2.1", 500) }) // all wait side by side
		s.TakesSeconds(0, 0, func() { second = served("192.0.2.2", 150) })
		s.Sleep(900 * time.Millisecond)
		if later := served("192.0.2.1", 20); first != 100 || second != 150 || later != 10 {
			t.Errorf("served are %d of the first address, %d of the second, and %d a second later", first, second, later)
		}
	})
}

// sunkMegabytes makes a topic of batches of 1 MB, of which all but the last are in the bucket only.
// pack is its firn.remote.pack.
func sunkMegabytes(s *testbed.Scenario, topic string, count int, pack string) {
	s.CreateTopic(topic, 1, testbed.Tiered(map[string]string{"internal.segment.bytes": "1100000", "firn.remote.pack": pack}))
	s.Produce(s.Client(), testbed.Numbered(topic, 0, 0, count, 990_000)...)
	s.AwaitRemoteOnly(topic)
}

// A consumer of large remote batches advances at its quota, and no object is read twice.
func TestQuotaLetsRemoteConsumerAdvanceWithoutRereading(t *testing.T) {
	testbed.InScenario(t, 4, []string{"firn.tier.merge.bytes=0"}, func(s *testbed.Scenario) {
		sunkMegabytes(s, "events", 8, "false") // so that the bytes that are read count the records
		sunkMegabytes(s, "other", 2, "true")
		var read atomic.Int64
		s.OnBucket = func(call objectstoretest.Call) {
			if call.Operation == objectstore.OpGet && strings.HasSuffix(call.Key, ".seg") {
				read.Add(call.Bytes)
			}
		}
		s.SetQuota("client-id", "app", "consumer_byte_rate", 100_000)
		s.Restart()
		s.TakesSeconds(58, 62, func() { s.ReadTo("events", 0, 0, 8, kgo.ClientID("app")) })
		if bytes := read.Swap(0); bytes < 7*990_000 || bytes >= 8*990_000 {
			t.Errorf("%d bytes of seven objects are read", bytes)
		}
		cold := s.Client(kgo.ClientID("app"), kgo.ConsumeTopics("other"))
		s.Sleep(8 * time.Second)
		if read.Load() > 0 {
			t.Errorf("%d bytes are read for a client that is over its quota", read.Load())
		}
		s.TakesSeconds(0.5, 3, func() { testbed.Must(t, cold.PollFetches(s.Ctx()).Err()) })
	})
}

func TestQuotaOfBrokerLimitsRemoteReads(t *testing.T) {
	testbed.InScenario(t, 5, nil, func(s *testbed.Scenario) {
		sunkMegabytes(s, "events", 6, "true")
		testbed.Must(t, s.AlterBrokers("remote.log.manager.fetch.max.bytes.per.second", "100000"))
		s.TakesSeconds(29, 32, func() { s.ReadTo("events", 0, 0, 5) })
		s.TakesSeconds(0, 1, func() { s.ReadTo("events", 0, 5, 6) }) // from the disk
	})
}

func TestQuotaLimitsOnlyThrottledReplicasThatCatchUp(t *testing.T) {
	for role, replicas := range map[string]string{"leader": "*", "follower": "0:2,0:3"} {
		t.Run(role, func(t *testing.T) {
			testbed.InCluster(t, 1, 3, []string{role + ".replication.throttled.rate=20000", "replica.fetch.max.bytes=20000"}, func(c *testbed.Cluster) {
				c.Begin(1, 2, 3)
				setting := role + ".replication.throttled.replicas"
				c.CreateOn([]int{1, 2, 3}, "slow", map[string]string{setting: replicas})
				c.CreateOn([]int{1, 2, 3}, "quick", map[string]string{setting: "1:1,1:3,0:13"})
				c.Stop(3)
				client := c.ClientOf(1, kgo.ProducerBatchMaxBytes(10_000))
				testbed.Must(t, testbed.InitProducerID(client))
				for _, topic := range []string{"slow", "quick"} {
					c.TakesSeconds(0, 5, func() { c.Produce(client, testbed.Numbered(topic, 0, 0, 70, 9000)...) }) // with node 2
				}
				c.Sleep(20 * time.Second)
				c.Begin(3)
				copied := func(topic string) {
					size := len(c.LogOf(1, topic, 0))
					c.Within(time.Minute, fmt.Sprint("node 3 has ", topic), func() bool { return len(c.LogOf(3, topic, 0)) == size })
				}
				c.TakesSeconds(18, 25, func() {
					c.TakesSeconds(0, 3, func() { copied("quick") })
					copied("slow")
				})
				c.AwaitInSync("slow")
			})
		})
	}
}

func TestQuotaCountsMutationsThroughAnyBroker(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		c.SetQuota("client-id", "app", "controller_mutation_rate", 0.1)
		client := c.Client(kgo.ClientID("app"))
		for id, want := range []int16{0, 89, 89} {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint("t", id), NumPartitions: 3, ReplicationFactor: 1}}
			got := testbed.Try(req.RequestWith(c.Ctx(), client.Broker(id+1))).OrFail(t)
			if got.Topics[0].ErrorCode != want || (got.ThrottleMillis > 0) != (want != 0) {
				t.Errorf("broker %d answers %d and %d ms", id+1, got.Topics[0].ErrorCode, got.ThrottleMillis)
			}
		}
	})
}
