//go:build integration

package process

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
)

// BenchmarkErasure compares an erasure with a bulk read of the same 512 MB on an S3 server. A single key is in one
// object. Of the million keys, some are in each object. "pass" is the time in which the leader reads and rewrites.
func BenchmarkErasure(b *testing.B) {
	const records, valueBytes = 512_000, 1000
	for _, keys := range []int{1, 1_000_000} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			s3 := ServeS3(b, testBucket)
			store := s3.URL(testBucket, s3Folder)
			node := Serve(b, Options{Env: s3.Environment(), Set: []string{
				"firn.object.store=" + store, "firn.tier.roll.ms=2000", "firn.tier.merge.bytes=0", "remote.log.manager.task.interval.ms=200",
				shortGrace, noBackup,
			}})
			node.CreateTopic("t", 1, "segment.bytes=33554432", "firn.remote.pack=false")
			client := node.Client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
			value := make([]byte, valueBytes)
			rand.NewChaCha8([32]byte{}).Read(value)
			for i := range records {
				client.Produce(b.Context(), kgo.KeySliceRecord(fmt.Append(nil, "customer-", i), value), nil)
			}
			orFail(b, client.Flush(b.Context()))
			Eventually(b, "the topic is uploaded", func(context.Context) bool {
				return strings.Contains(node.CLI("tier", "status", "t", "-f", "json").Output(b), fmt.Sprint(`"end": `, records))
			})
			started := time.Now()
			Command{Path: Firn(b), Env: s3.Environment(), Args: []string{
				"consume", "t", "-f", `%o\n`, "--from-bucket", store, "--http", node.HTTP, "-b", node.Kafka,
			}}.Output(b)
			bulk := time.Since(started)

			var file []byte
			for i := range keys {
				file = fmt.Appendf(file, "customer-%d\n", i*100)
			}
			order, resident := node.CLI("erase", "t", "--keys", "-", "-f", "json"), node.resident()
			order.Stdin = string(file)
			var status view.Erasure
			orFail(b, json.Unmarshal([]byte(order.Output(b)), &status))
			started = time.Now()
			await := func(states ...string) time.Duration {
				Eventually(b, "the erasure continues", func(context.Context) bool {
					_, body := node.Get(view.PathErasures + "/" + status.ID)
					return json.Unmarshal([]byte(body), &status) == nil && !slices.Contains(states, status.State)
				})
				return time.Since(started)
			}
			pass, total := await("rewriting"), await("dropping", "verifying", "collecting", "confirming", "finishing")
			if want := int64(min(keys, records/100)); status.Records != want {
				b.Fatalf("erased %d records, want %d", status.Records, want)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(records*valueBytes/1e6/bulk.Seconds(), "bulk-MB/s")
			b.ReportMetric(bulk.Seconds()/pass.Seconds(), "pass/bulk")
			b.ReportMetric(total.Seconds(), "s-until-done")
			b.ReportMetric(float64(resident)/1e6, "MB-before")
			b.ReportMetric(float64(node.status("VmHWM")<<10)/1e6, "MB-peak")
		})
	}
}
