//go:build integration

package link

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// recordedBatches returns the LZ4 and snappy batches of the Java client and librdkafka, without a producer id.
func (w *world) recordedBatches() (all []record.Batch) {
	file := testbed.Try(os.ReadFile("../../tiering/segment/testdata/object-columns.seg")).OrFail(w.T)
	tail := testbed.Try(segment.Verify(w.Ctx(), bytes.NewReader(file), int64(len(file)))).OrFail(w.T)
	plain := segment.NewCodec(nil).Data(w.Ctx(), bytes.NewReader(file), tail)
	data := testbed.Try(io.ReadAll(io.NewSectionReader(plain, 0, tail.DataBytes))).OrFail(w.T)
	for range 4 {
		var batch record.Batch
		batch, data, _ = record.Next(data)
		batch.SetBaseOffset(0)
		copy(batch[43:57], bytes.Repeat([]byte{0xff}, 14))
		binary.BigEndian.PutUint32(batch[17:], record.UpdateCRC(0, batch[21:]))
		all = append(all, batch)
	}
	return all
}

// uploadEveryCodec adds an object with the recorded batches, and a batch of franz-go in each codec.
func (w *world) uploadEveryCodec(key string) {
	info, _ := w.source.Image().TopicInfo("t")
	for _, batch := range w.recordedBatches() {
		request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: info.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
		}}}
		response := testbed.Try(request.RequestWith(w.Ctx(), w.source.Client().SeedBrokers()[0])).OrFail(w.T)
		w.Must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	}
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		var records []*kgo.Record
		for i := range 50 {
			records = append(records, &kgo.Record{Topic: "t", Key: []byte(key), Value: fmt.Appendf(nil, `{"seat":%d}`, i)})
		}
		w.Must(w.source.Client(kgo.ProducerBatchCompression(codec)).ProduceSync(w.Ctx(), records...).FirstErr())
	}
	time.Sleep(30 * time.Second)
}

// objectsInColumns returns the keys of the remote segments of t, all of which must have columns.
func (w *world) objectsInColumns() (keys []string) {
	w.Helper()
	info, _ := w.source.Image().TopicInfo("t")
	_, items, err := w.source.Inspect().Items(kafka.TopicIDPartition{ID: info.ID})
	w.Must(err)
	for _, item := range items {
		w.Equal("an object has columns", item.Summary().Flags&command.HasColumns != 0, true)
		keys = append(keys, w.Keys(w.source.bucket, strings.Contains, item.Summary().UploadID.Hex())...)
	}
	return keys
}

//suite:compat
func TestBatchesInColumnsComeBackByteForByte(t *testing.T) {
	runWith(t, layout{source: []string{withBucket, "firn.tier.gc.grace.ms=1000"}}, func(w *world) {
		w.source.Create("t", 1, "firn.remote.roll.ms=1000", "retention.ms=-1", "message.timestamp.after.max.ms=9000000000000")
		w.uploadEveryCodec("kept")
		w.uploadEveryCodec("erased")
		want := testbed.Try(w.source.batches("t", 0)).OrFail(t)
		expect := func(after string, c *cluster) {
			t.Helper()
			got := testbed.Try(c.batches("t", 0)).OrFail(t)
			got = slices.DeleteFunc(got, func(b record.Batch) bool { return b.Count() == 0 })
			same := func(a, b record.Batch) bool { return bytes.Equal(a, b) }
			if !slices.EqualFunc(got, want, same) {
				t.Fatalf("after %s, the batches are %v instead of %v", after, got, want)
			}
		}

		damaged := w.objectsInColumns()[0]
		w.Must(w.source.bucket.Delete(w.Ctx(), damaged))
		w.source.Post(view.PathVerify+"?depth=data", "")
		time.Sleep(time.Minute)
		w.Must(w.source.Alter("t", "local.retention.ms", "1"), w.source.Alter("t", "local.retention.bytes", "0"))
		time.Sleep(w.Takes(time.Minute, 6*time.Minute))
		info, _ := w.source.Image().TopicInfo("t")
		replica, _ := w.source.Inspect().Replica(kafka.TopicIDPartition{ID: info.ID})
		w.Equal("the local start", replica.LocalStart, want[len(want)-1].NextOffset())
		w.Equal("the object was replaced", slices.Contains(w.objectsInColumns(), damaged), false)
		expect("a repair", w.source)

		keys, _, err := keylist.Read(strings.NewReader("erased\n"), keylist.Text, nil)
		w.Must(err)
		testbed.Try(w.source.Inspect().Eraser().Start(w.Ctx(), erase.Request{Topic: "t", List: keys})).OrFail(t)
		time.Sleep(2 * time.Minute)
		want = want[:len(want)-5]
		expect("an erasure", w.source)

		w.source.Stop()
		w.source.Settings = append(w.source.Settings, "firn.tier.merge.bytes=67108864")
		w.source.Start()
		for range 15 {
			w.uploadEveryCodec("kept")
		}
		time.Sleep(10 * time.Minute)
		w.Equal("the objects were merged", len(w.objectsInColumns()) < 17, true)
		want = append(want, slices.DeleteFunc(testbed.Try(w.source.batches("t", 0)).OrFail(t), func(b record.Batch) bool {
			return b.BaseOffset() < replica.LocalStart
		})...)
		expect("a merge", w.source)

		w.link()
		w.awaitCopied("t")
		attached := w.newCluster("replica", 1, objectstore.NewMemory(), "firn.attach=s3://bucket")
		attached.Equip = func(d *firn.Dependencies) { d.Sources = func(string) objectstore.Bucket { return w.source.bucket } }
		expect("attaching the bucket", attached.start())
		attached.Stop()
		w.target.Stop()

		id := w.source.Image().ClusterID
		w.source.Stop()
		restored := w.newCluster("restored", 1, w.source.bucket, withBucket)
		restored.Restore(id)
		expect("a restore", restored)
	})
}
