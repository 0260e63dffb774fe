package testbed

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

// ClusterID returns the id of the cluster.
func (c *Cluster) ClusterID() kafka.UUID {
	c.Helper()
	return Try(kafka.ParseUUID(Try(c.Admin().BrokerMetadata(c.Ctx())).OrFail(c.T).Cluster)).OrFail(c.T)
}

// PrefixOf returns the prefix of a topic's objects.
func (c *Cluster) PrefixOf(topic string) string {
	c.Helper()
	topics := Try(c.Admin().ListTopics(c.Ctx(), topic)).OrFail(c.T)
	c.Must(topics.Error())
	return segment.TopicPrefix(c.ClusterID(), kafka.UUID(topics[topic].ID))
}

// Objects returns the keys in the bucket that have a prefix.
func (c *Cluster) Objects(prefix string) []string {
	c.Helper()
	return c.Keys(c.Bucket, strings.HasPrefix, prefix)
}

// Keys returns those keys of a bucket that match a text, in order. matches is a function such as strings.HasSuffix.
func (w *World) Keys(bucket objectstore.Bucket, matches func(key, text string) bool, text string) (keys []string) {
	w.Helper()
	w.Must(bucket.List(w.Ctx(), "", "", func(object objectstore.ObjectInfo) error {
		if matches(object.Key, text) {
			keys = append(keys, object.Key)
		}
		return nil
	}))
	return keys
}

// Segments returns the keys of all remote segments, in order.
func (c *Cluster) Segments() []string {
	c.Helper()
	return c.Keys(c.Bucket, strings.HasSuffix, ".seg")
}

// PutObject writes an object directly to the bucket.
func (c *Cluster) PutObject(key string, data []byte) {
	c.Must(c.Bucket.Put(c.Ctx(), key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
}

// Unpacked returns the batches of a segment object, and other objects as they are.
func (c *Cluster) Unpacked(object []byte) []byte {
	tail, err := segment.Verify(c.Ctx(), bytes.NewReader(object), int64(len(object)))
	if err != nil {
		return object
	}
	plain := segment.NewCodec(nil).Data(c.Ctx(), bytes.NewReader(object), tail)
	return Try(io.ReadAll(io.NewSectionReader(plain, 0, tail.DataBytes))).OrFail(c.T)
}

// CeilingOf returns the offset ceiling of partition 0 according to node 4, or 0.
func (c *Cluster) CeilingOf(name string) int64 {
	if topic, found := c.Inspect(4).Image().Topic(name); found && topic.Partitions[0].Tier != nil {
		return topic.Partitions[0].Tier.Ceiling
	}
	return 0
}

// ErasedKey is the key that the scenarios erase.
const ErasedKey = "forget-me-7f3a"

// HasErasedKey reports whether data contains ErasedKey, even in a compressed batch.
func HasErasedKey(data []byte) bool {
	var records record.Iterator
	for batch, rest, err := record.Next(data); err == nil; batch, rest, err = record.Next(rest) {
		for _ = records.Reset(batch); records.Next(); {
			if string(records.Record().Key) == ErasedKey {
				return true
			}
		}
	}
	return bytes.Contains(data, []byte(ErasedKey))
}

// The key suffixes of segments, and of the marker that proves that nodes share a bucket.
const (
	MarkerObject  = "/marker"
	SegmentObject = ".seg"
)

// CountObjects counts the objects whose keys have an ending.
func CountObjects(t *testing.T, bucket *objectstore.Memory, ending string) (count int) {
	t.Helper()
	Must(t, bucket.List(t.Context(), "", "", func(object objectstore.ObjectInfo) error {
		if strings.HasSuffix(object.Key, ending) {
			count++
		}
		return nil
	}))
	return count
}

// ArchivedBelow returns a bucket that fails the reads below a prefix, as S3 does for an archive class.
func ArchivedBelow(bucket objectstore.Bucket, prefix string) objectstore.Bucket {
	return archivedPrefix{bucket, prefix}
}

type archivedPrefix struct {
	objectstore.Bucket
	prefix string
}

func (b archivedPrefix) Get(ctx context.Context, key string, at int64, dst []byte) (int, error) {
	if strings.HasPrefix(key, b.prefix) {
		return 0, fmt.Errorf("get %s: %w", key, objectstore.ErrArchived)
	}
	return b.Bucket.Get(ctx, key, at, dst)
}

// DisableBackup applies NoBackup to a running cluster.
func (c *Cluster) DisableBackup() {
	c.Helper()
	name, value, _ := strings.Cut(NoBackup, "=")
	c.SetForAll(name, value)
}
