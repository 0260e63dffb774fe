//go:build integration

package integration

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// fetchCounter counts a client's Fetch requests.
type fetchCounter struct{ atomic.Int64 }

func (c *fetchCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Fetch) {
		c.Add(1)
	}
}

func TestAWideTopicIsReplayedAtTheSpeedOfTheStore(t *testing.T) {
	const partitions, objects = 200, 5
	run(t, 65, []string{"firn.tier.merge.bytes=0"}, func(s *scenario) {
		s.CreateTopic("events", partitions, testbed.Tiered(map[string]string{"internal.segment.bytes": "2000"}))
		producer := s.Client()
		for offset := range objects + 1 { // the last record stays local
			var records []*kgo.Record
			for partition := range int32(partitions) {
				records = append(records, testbed.Numbered("events", partition, offset, 1, 1500)...)
			}
			s.Produce(producer, records...)
		}
		producer.Close()
		for partition := range int32(partitions) {
			eventually(s.Clients, "only the active segment is local", func() bool {
				return len(s.localSegments("events", partition)) == 1
			})
		}
		var requests atomic.Int64
		// The store is distant from the start. One that suddenly slows down gets repeated requests.
		s.wrapBucket = func(bucket objectstore.Bucket) objectstore.Bucket {
			return machine.AsOpened(objectstore.NewFaulty(bucket, nil, objectstore.Rule{
				When: objectstore.On(objectstore.OpGet), Then: objectstore.Delay(objectstore.DistantRoundTrip),
			}))
		}
		s.onBucket = func(call objectstore.Call) {
			if call.Operation == objectstore.OpGet && strings.HasSuffix(call.Key, ".seg") {
				requests.Add(1)
			}
		}
		for name, options := range map[string][]kgo.Opt{"with": nil, "without": {kgo.DisableFetchSessions()}} {
			s.restart()
			s.Sleep(5 * time.Second)
			requests.Store(0)
			var fetches fetchCounter
			began := time.Now()
			consumer := s.Client(append(options, kgo.ConsumeTopics("events"), kgo.WithHooks(&fetches),
				kgo.FetchMaxWait(500*time.Millisecond))...)
			var next [partitions]int64
			for left := partitions * (objects + 1); left > 0; {
				polled := consumer.PollFetches(s.Ctx())
				testbed.Must(t, polled.Err())
				for _, record := range polled.Records() {
					want := fmt.Sprintf("events-%d record %d", record.Partition, next[record.Partition])
					if !strings.HasSuffix(string(record.Value), want) {
						t.Fatalf("offset %d of partition %d is not %q", record.Offset, record.Partition, want)
					}
					next[record.Partition]++
					left--
				}
			}
			took, baseline := time.Since(began), partitions*objects/32*objectstore.DistantRoundTrip
			t.Logf("%s sessions: %v, %d requests, %d fetches", name, took, requests.Load(), fetches.Load())
			if took > baseline || requests.Load() != partitions*objects || fetches.Load() > 80 {
				t.Errorf("want at most %v, one request for each object, and at most 80 fetches", baseline)
			}
			consumer.Close()
		}
	})
}
