//go:build integration

package httpapi

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

// histogram returns the last line of a histogram, and its total.
func histogram(c *testbed.Cluster, query string) (last view.HistogramUpdate, total int64) {
	c.Helper()
	status, body := c.Get(1, view.PathMessages+"/events/histogram?"+query)
	if status != http.StatusOK {
		c.Fatalf("%s: %d %s", query, status, body)
	}
	lines := linesOf[view.HistogramUpdate](c.T, body)
	if last = lines[len(lines)-1]; last.End != view.EndDone {
		c.Fatalf("%s: %+v", query, last)
	}
	for _, count := range last.Counts {
		total += count
	}
	return last, total
}

func TestHistogramCountsMatchesAndEstimatesALargeTopicInBothTiers(t *testing.T) {
	const records = 108_000 // one a second, for 30 hours
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{
			"internal.segment.bytes": "300000", "message.timestamp.after.max.ms": "172800000",
		}))
		first := writeNumbered(c, "events", records, 0)
		c.Within(20*time.Minute, "the oldest records are in the bucket only", func() bool {
			_, body := c.Get(1, view.PathTier)
			tier := linesOf[view.TierStatus](c.T, body)[0].Partitions
			return len(tier) == 3 && tier[0].LocalStart > 0 && tier[1].LocalStart > 0 && tier[2].LocalStart > 0
		})

		estimate, total := histogram(c, "")
		if !estimate.Estimated || total != records || estimate.StepMs != (30*time.Minute).Milliseconds() {
			c.Fatalf("%d records in the estimate %+v", total, estimate)
		}
		for i, count := range estimate.Counts[1 : len(estimate.Counts)-1] {
			if count < 1700 || count > 1900 {
				c.Errorf("bucket %d is estimated at %d, want about 1800", i+1, count)
			}
		}

		if counted, total := histogram(c, "key=k3"); counted.Estimated || total != records/10 || counted.Counts[1] != 180 {
			c.Errorf("%d matches in %+v", total, counted)
		}
		from := first.Add(time.Hour).UnixMilli()
		counted, total := histogram(c, fmt.Sprintf("window_since=%d&window_until=%d", from, from+60_000))
		if counted.Estimated || total != 60 || counted.StepMs > 1000 {
			c.Errorf("%d records of a minute in %+v", total, counted)
		}
	})
}

func TestHistogramOfACompactedTopicIsNotEstimatedFromItsOffsets(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 3, map[string]string{
			"cleanup.policy": "compact", "internal.segment.bytes": "300000", "message.timestamp.after.max.ms": "172800000",
		})
		writeNumbered(c, "events", 102_000, 0)
		if last, total := histogram(c, ""); last.Estimated {
			c.Errorf("%d records are estimated, whatever compaction has left", total)
		}
	})
}
