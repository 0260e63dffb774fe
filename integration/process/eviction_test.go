//go:build integration && long

package process

import (
	"context"
	"flag"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	evictionDiskMiB = flag.Int("disk-mib", 1024, "the size of each node's disk, in memory; the default reserve is 256 MiB")
	evictionRate    = flag.Int("produce-mib", 20, "MiB that are produced each second; the uploads must keep up")
)

// TestLongSmallDisksTakeFiveTimesTheirSize writes the README's topic to three nodes whose only setting is the store.
// With the default flags, a disk is smaller than one segment, and is filled five times before retention first runs.
func TestLongSmallDisksTakeFiveTimesTheirSize(t *testing.T) {
	const partitions, recordBytes = 4, 256 << 10
	s3, diskBytes := ServeS3(t, testBucket), *evictionDiskMiB<<20
	cluster, quorum := newCluster(t, 3, s3.Environment(), []string{"firn.object.store=" + s3.URL(testBucket, "firn")})
	cluster.prefix = func(dir string) []string { return onSmallDisk(t, dir, diskBytes) }
	cluster.serve(quorum)
	first := cluster.Nodes[0]
	first.createReplicated("events", partitions, 3, "remote.storage.enable=true", "retention.ms=-1")

	producer := first.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedBytes(16<<20), kgo.RecordDeliveryTimeout(patience))
	records, random := 5*diskBytes/recordBytes, rand.NewChaCha8([32]byte{})
	pace := time.NewTicker(time.Second * recordBytes / time.Duration(*evictionRate<<20))
	defer pace.Stop()
	began, sums := time.Now(), make([]uint32, records)
	for i := 0; i < records && !t.Failed(); i++ {
		<-pace.C
		record := &kgo.Record{Topic: "events", Partition: int32(i % partitions), Value: make([]byte, recordBytes)}
		random.Read(record.Value)
		sums[i] = crc32.ChecksumIEEE(record.Value)
		producer.Produce(t.Context(), record, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("record %d: %v", i, err)
			}
		})
	}
	if err := producer.Flush(t.Context()); err != nil || t.Failed() {
		t.Fatal("the records were not all written: ", err)
	}
	t.Logf("wrote %d MiB in %v", 5**evictionDiskMiB, time.Since(began))
	for i, node := range cluster.Nodes { // the client would hide a rejection by retrying
		if _, metrics := node.Get("/metrics"); !strings.Contains(metrics, "\nfirn_storage_reserve_refusals_total 0\n") ||
			strings.Contains(node.Log(), "firn.log.dirs.reserve.bytes") {
			t.Errorf("the disk of node %d was full", i+1)
		}
	}

	consumer := first.Client(kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	var next [partitions]int64
	for read := 0; read < records; {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		fetches := consumer.PollFetches(ctx)
		cancel()
		if fetches.Err() != nil {
			t.Fatalf("after %d of %d records: %v", read, records, fetches.Err())
		}
		for record := range fetches.RecordsAll() {
			if record.Offset != next[record.Partition] ||
				crc32.ChecksumIEEE(record.Value) != sums[record.Offset*partitions+int64(record.Partition)] {
				t.Fatalf("partition %d has another record at offset %d", record.Partition, next[record.Partition])
			}
			next[record.Partition]++
			read++
		}
	}
}
