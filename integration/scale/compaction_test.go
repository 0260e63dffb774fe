//go:build integration

package scale

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
)

// Keys, segments and the default offset map are all scaled down by the same factor. The keys are updated in turn, so
// each record takes a slot of the map. The count covers both the local log and the bucket.
func TestCompactionOfFiftyMillionKeysWritesFourBytesForEach(t *testing.T) {
	const (
		scale, memory = 500, (16 << 30) * 9 / 10
		keys, step    = 50_000_000 / scale, 10_000
	)
	cfg, err := firn.LoadConfig(firn.Sources{MemoryBytes: memory, Processors: 32})
	if err != nil {
		t.Fatal(err)
	}
	buffer := cfg.Cleaner.DedupeBufferBytes / int64(cfg.Cleaner.Threads) / scale
	Run(t, 1, []string{fmt.Sprint("log.cleaner.dedupe.buffer.size=", buffer)}, func(c *Cluster) {
		c.Create("t", 1, "cleanup.policy=compact", fmt.Sprint("segment.bytes=", (1<<30)/scale), "firn.remote.pack=false")
		client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(256<<10),
			kgo.ManualFlushing(), kgo.MaxBufferedRecords(2*step)) // so that the batches are always the same
		update := func(rounds int) (produced, written float64) {
			for first := 0; first < rounds*keys; first += step {
				sent := kgo.AbortingFirstErrPromise(client)
				for i := range step {
					key := fmt.Appendf(nil, "%09d", (first+i)%keys)
					client.Produce(c.Context(), &kgo.Record{Topic: "t", Key: key, Value: make([]byte, 40)}, sent.Promise())
				}
				c.Must(client.Flush(c.Ctx()))
				c.Must(sent.Err())
				time.Sleep(20 * time.Second)
			}
			return c.Metric(`kafka_server_brokertopicmetrics_bytesin_total{topic=""}`),
				c.Metric("firn_compaction_bytes_written_total")
		}
		producedBefore, writtenBefore := update(2)
		produced, written := update(4)
		times := (written - writtenBefore) / (produced - producedBefore)
		t.Logf("%.2f bytes written for each byte produced", times)
		if !(times > 1 && times <= 4) {
			t.Errorf("compaction wrote %.1f bytes for each byte produced, want 1 to 4", times)
		}
	})
}
