//go:build integration && long

package scale

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/index"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

const (
	soughtKey      = "order-4711"
	indexedBatch   = 16 << 10
	keysPerBatch   = 80 // records of 205 bytes
	terabyteShards = 16
)

// madeUpIndex is the index of a segment with keysPerBatch keys for each of its batches. Only the header differs between
// segments.
type madeUpIndex struct {
	of            segment.Key
	header, pages []byte
}

func newMadeUpIndex(c *Cluster, term string, batches, soughtAt int) madeUpIndex {
	of := segment.Key{Kind: segment.KindSegment, EndOffset: int64(batches)}
	builder := index.NewBuilder(index.BuildOptions{
		Segment: of, Terms: []string{term}, Scratch: testbed.Try(vfs.NewMem().Create("scratch")).OrFail(c.T),
	})
	records, key := record.NewBuilder(record.PlainProducer()), []byte{}
	value := bytes.Repeat([]byte(" "), indexedBatch/keysPerBatch-16)
	for i := range batches {
		records.Reset(int64(i))
		for j := range keysPerBatch {
			key = strconv.AppendInt(key[:0], int64(1e7+i*keysPerBatch+j), 10)
			if i == soughtAt && j == 0 {
				key = append(key[:0], soughtKey...)
			}
			_ = append(append(append(value[:0], `{"order":"`...), key...), `"}  `...)
			records.Append(0, key, value)
		}
		c.Must(builder.Add(records.Build()))
	}
	object := testbed.Try(builder.Finish(c.Ctx())).OrFail(c.T)
	data := testbed.Try(io.ReadAll(io.NewSectionReader(object, 0, object.Size()))).OrFail(c.T)
	c.Logf("an index takes %.2f bytes a record", float64(len(data))/float64(batches*keysPerBatch))
	length := binary.BigEndian.Uint32(data[8:])
	return madeUpIndex{of, data[:length], data[length:]}
}

func (m madeUpIndex) storeFor(c *Cluster, key segment.Key) {
	text := func(k segment.Key) []byte {
		return append(binary.AppendUvarint(nil, uint64(len(k.String()))), k.String()...)
	}
	header := bytes.Replace(m.header[:len(m.header)-4], text(m.of), text(key), 1)
	binary.BigEndian.PutUint32(header[8:], uint32(len(header)+4))
	m.header = binary.BigEndian.AppendUint32(header, crc32.Checksum(header, objectstore.Castagnoli))
	c.Store.makeUp(key.IndexKey(), &madeUp{ReaderAt: m, size: int64(len(m.header) + len(m.pages))})
}

func (m madeUpIndex) ReadAt(dst []byte, position int64) (int, error) {
	n := copy(dst, m.header[min(int(position), len(m.header)):])
	return n + copy(dst[n:], m.pages[max(int(position)-len(m.header), 0):]), nil
}

// terabyte returns a history in which ten segments of partition 0 have the sought key. Of the others, the store has only
// the indexes, so reading them would fail.
func terabyte(c *Cluster, term string, segmentBytes int) History {
	batches, count := segmentBytes/indexedBatch, 1<<40/segmentBytes/terabyteShards
	without, with := newMadeUpIndex(c, term, batches, -1), newMadeUpIndex(c, term, batches, batches/3)
	cluster, now := c.Image().ClusterID, time.Now().Add(-time.Hour).UnixMilli()
	return func(topic string, partition kafka.TopicIDPartition) (items []command.Item) {
		stored := func(shape Shape) command.Item {
			return c.Of(testbed.Try(NewSegment(c.Ctx(), shape)).OrFail(c.T))(topic, partition)[0]
		}
		var leaf []command.Item
		for i := range count {
			base, model := int64(i*batches), without
			var item command.Item = command.SegmentEntry{
				BaseOffset: base, EndOffset: base + int64(batches), UploadID: kafka.NewUUID(), DataBytes: int64(segmentBytes),
				ObjectBytes: int64(segmentBytes) + 1000, TailBytes: 1000, MinTimestamp: now, MaxTimestamp: now,
				MaxTimestampOffset: base, FirstAppendedAt: now, LastAppendedAt: now,
			}
			if partition.Partition == 0 && i%(count/10) == 0 && i/(count/10) < 10 {
				model, item = with, stored(Shape{
					BaseOffset: base, FirstTimestamp: now, Batches: batches, ValueBytes: indexedBatch - 72, Key: soughtKey,
					KeyAt: batches / 3, Order: true,
				})
			}
			model.storeFor(c, segment.KeyOfItem(cluster, partition, item))
			if leaf = append(leaf, item); len(leaf) == leafHours {
				key := segment.Key{ClusterID: cluster, Partition: partition, UploadID: kafka.NewUUID()}
				data, reference := manifest.Seal(key, topic, 0, slices.Clone(leaf))
				c.Store.makeUp(segment.KeyOfItem(cluster, partition, reference).String(),
					&madeUp{ReaderAt: bytes.NewReader(data), size: int64(len(data))})
				items, leaf = append(items, reference), nil
			}
		}
		last := Shape{BaseOffset: int64(count * batches), FirstTimestamp: now, Batches: 1, ValueBytes: 99, Order: true}
		return append(items, stored(last))
	}
}

func TestLongIndexFindsTenRecordsInATerabyte(t *testing.T) {
	for _, goal := range []struct {
		term, flag   string
		segmentBytes int
		most         time.Duration
		share        float64
	}{
		{"key", "--key=" + soughtKey, 1 << 30, 3 * time.Second, 0.0001},
		{"key", "--key=" + soughtKey, 64 << 20, 25 * time.Second, 0.0003},
		{"value:order", `--where=order == "` + soughtKey + `"`, 1 << 30, 3 * time.Second, 0.0001},
	} {
		t.Run(fmt.Sprint(goal.term, ",", goal.segmentBytes>>20, "MiB"), func(t *testing.T) {
			Run(t, 1, []string{"firn.tier.merge.bytes=0"}, func(c *Cluster) {
				c.Seed("orders", terabyteShards, terabyte(c, goal.term, goal.segmentBytes))
				c.Must(c.Alter("orders", "firn.index", goal.term))
				time.Sleep(2 * time.Minute) // the leader checks which indexes exist
				c.Bucket.SetRules(objectstoretest.Rule{
					When: objectstoretest.Always(), Then: objectstoretest.Delay(30 * time.Millisecond),
				})
				c.Store.TakeUsage()
				var records, notes strings.Builder
				command, began := consume.Command(), time.Now()
				command.SetArgs([]string{"orders", goal.flag, "-f", "json", "--brokers", "n1:9092"})
				command.SetOut(&records)
				command.SetErr(&notes)
				c.Must(command.ExecuteContext(cli.WithDial(c.Ctx(), c.Dial)))
				took, usage, read := time.Since(began), c.Store.TakeUsage(), int64(0)
				for _, part := range []Part{Data, Tail, Manifest, Other} {
					read += usage.Reads(part).Bytes
				}
				share := float64(read) / (1 << 40)
				t.Logf("%v, %.4f%% read: %s; %s", took, 100*share, describe(usage), notes.String())
				c.Equal("records", strings.Count(records.String(), "\n"), 10)
				if took > goal.most || share > goal.share {
					t.Errorf("the goals are %v and %.2f%%", goal.most, 100*goal.share)
				}
			})
		})
	}
}
