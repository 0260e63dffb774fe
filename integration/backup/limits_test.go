//go:build integration

package backup

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

const recordBytes = 512 << 10

// writeLarge produces uncompressed records to partition 0. Firn can compress their values unless they are random.
func writeLarge(c *testbed.Cluster, topic string, count int, random bool) {
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	source := rand.NewChaCha8([32]byte{})
	for range count {
		value := bytes.Repeat([]byte{'a'}, recordBytes)
		if random {
			_, _ = source.Read(value) // never fails
		}
		c.Produce(client, &kgo.Record{Topic: topic, Value: value})
	}
}

func TestASmallNodeUploadsSmallObjectsAndCompressesOnlyTheFirst(t *testing.T) {
	const count, memory = 24, 8 << 20 // the backup's share of 128 MiB
	inCluster(t, 1, []string{fmt.Sprint("firn.tier.fetch.memory.bytes=", 2*memory)}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		writeLarge(c, "t", count, false)
		c.Sleep(aPoint)
		var total int64
		for _, key := range objects(c, "records") {
			size := testbed.Try(c.Bucket.Stat(c.Ctx(), key)).OrFail(t).Size
			total += size
			if size > memory/6 {
				t.Errorf("six objects of %d bytes exceed the memory limit", size)
			}
		}
		if plain := int64(count * recordBytes); total < plain-(5<<20) || total > plain-(3<<20) {
			t.Errorf("%d bytes take %d in the backup, want about 4 MiB less", plain, total)
		}
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(t, "records", len(c.ReadAll("t", 0)), count)
	})
}

func TestTheUploadThrottlePacesTheBackupButSegmentsDoNotDelayIt(t *testing.T) {
	const rate = 256 << 10
	inCluster(t, 1, []string{
		fmt.Sprint("remote.log.manager.copy.max.bytes.per.second=", rate), "firn.tier.fetch.memory.bytes=8388608",
	}, func(c *testbed.Cluster) {
		create(c, "t", 1, "firn.remote.roll.ms=30000")
		begun := time.Now()
		writeLarge(c, "t", 10, true)
		for range 5 {
			c.Sleep(interval)
			sent := metric(c, "firn_backup_bytes_total")
			if allowed := rate*time.Since(begun).Seconds() + recordBytes + 4096; sent > allowed {
				t.Fatalf("%.0f bytes are uploaded after %v", sent, time.Since(begun))
			}
		}
		c.Within(time.Minute, "the segment is uploaded", func() bool { return len(c.Segments()) > 0 })
		write(c, c.Client(), "t", 0, "a") // the segment has used up the rate for 20 seconds
		c.Sleep(aPoint)
		loseAllDisks(c)
		expectExact(c, restore(c, firn.RestoreOptions{}))
		testbed.ExpectEqual(t, "records", len(c.ReadAll("t", 0)), 11)
	})
}
