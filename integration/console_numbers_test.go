//go:build integration

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func TestHealthAndTheOverviewCountTheSameTopics(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 3, nil)
		c.CommitOffsets("readers", "events", 0) // creates __consumer_offsets
		v := newVisitor(c, 1)
		overview, health := sees[view.Overview](v, "/overview"), sees[view.Health](v, "/health")
		want := fmt.Sprintf("%d topic, %d partitions", overview.Topics, overview.Partitions)
		if !strings.Contains(health.Summary, want) || health.Topics != 2 {
			t.Errorf("%+v, want %q", health, want)
		}
	})
}

func TestASearchEstimatesTheSizeOfTheTopic(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 1, nil)
		const count, size = 20_000, 20_000 * 30
		records := make([]*kgo.Record, count)
		for i := range records {
			records[i] = &kgo.Record{Topic: "events", Value: make([]byte, 22)}
		}
		client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10),
			kgo.ProducerLinger(time.Second))
		testbed.Must(t, client.ProduceSync(c.Ctx(), records...).FirstErr())
		for _, start := range []string{"newest", "oldest"} {
			if _, last := messages(c, "events?start="+start); last.Progress.TotalBytes < size*9/10 ||
				last.Progress.TotalBytes > size*11/10 {
				t.Errorf("from the %s: %+v, want about %d bytes in total", start, last.Progress, size)
			}
		}
	})
}

func TestThePositionOfAnImportIsNoConsumerGroupInTheConsole(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.object.store=" + testbed.SharedStore, "firn.tier.checkpoint.interval.ms=1000"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 60)
		v := newVisitor(c, 1)
		v.calls("POST /history/events/seal", nil, 200)
		c.CommitOffsets("readers", "events", 7)
		c.CommitOffsets("firn-import-0a", "events", 1)
		c.CommitOffsets("firn-import-0b", "events", 900)
		c.Sleep(10 * time.Second)
		for _, path := range []string{"/groups", "/topics", "/topics/events/groups", "/restore"} {
			if body := v.calls("GET "+path, nil, 200, "readers"); strings.Contains(string(body), "firn-import-") {
				t.Errorf("%s: %s", path, body)
			}
		}
		if lag := sees[view.Group](v, "/groups/firn-import-0a").Partitions[0].Lag; lag != -1 {
			t.Errorf("the position has a lag of %d", lag)
		}
		if _, metrics := c.Get(1, "/metrics"); !strings.Contains(metrics, `"readers",partition="0"`) ||
			strings.Contains(metrics, `"firn-import-0a",partition="0"`) {
			t.Error("the metrics lack the lag of the consumer group, or have a lag for the import")
		}
	})
}
