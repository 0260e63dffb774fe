//go:build integration

package scale

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
)

const packedPartitions, packedValueBytes = 40, 10_000

// rollTogether seals a segment in each partition of a new topic, on a node that can upload them in some time.
func rollTogether(t *testing.T, uploadsTake time.Duration, body func(c *Cluster, packed func() int)) {
	rate := packedPartitions * packedValueBytes / int(uploadsTake.Seconds())
	Run(t, 1, []string{fmt.Sprint("remote.log.manager.copy.max.bytes.per.second=", rate)}, func(c *Cluster) {
		c.Create("t", packedPartitions, "remote.storage.enable=true")
		c.writeToAll("t", packedPartitions, strings.Repeat("x", packedValueBytes))
		c.Post(view.PathHistory+"/t/seal", "")
		time.Sleep(uploadsTake + 2*time.Minute)
		body(c, func() (packed int) {
			entries := getJSON[view.TierObjects](c, view.PathTier+"/t").Entries
			if len(entries) != packedPartitions {
				t.Fatalf("%d segments are uploaded", len(entries))
			}
			for _, entry := range entries {
				if entry.Packed {
					packed++
				}
			}
			return packed
		})
	})
}

func TestPartitionsThatRollTogetherArePackedWithTenfoldHeadroom(t *testing.T) {
	rollTogether(t, time.Hour/10, func(_ *Cluster, packed func() int) {
		if got := packed(); got < packedPartitions*95/100 {
			t.Errorf("%d of %d segments are packed", got, packedPartitions)
		}
	})
}

func TestSegmentsThatWaitedTooLongArePackedLater(t *testing.T) {
	rollTogether(t, 14*time.Minute, func(_ *Cluster, packed func() int) {
		if packed() == packedPartitions {
			t.Fatal("no upload has skipped packing")
		}
		time.Sleep(25 * time.Minute)
		if got := packed(); got != packedPartitions {
			t.Errorf("%d of %d segments are packed", got, packedPartitions)
		}
	})
}
