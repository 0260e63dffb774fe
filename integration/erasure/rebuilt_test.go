//go:build integration

package erasure

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
)

// keepingCopy is a single node, and a copy of its bucket that applies no deletions.
type keepingCopy struct {
	*testbed.Host
	store   *objectstore.Memory
	objects map[string][]byte
}

// replicate copies the new objects for a while, and returns their keys.
func (c *keepingCopy) replicate(period time.Duration) (keys []string) {
	for begun := time.Now(); time.Since(begun) < period; time.Sleep(250 * time.Millisecond) {
		c.Must(c.store.List(c.Ctx(), "", "", func(object objectstore.ObjectInfo) error {
			if c.objects[object.Key] != nil {
				return nil
			}
			data := make([]byte, object.Size)
			if _, err := c.store.Get(c.Ctx(), object.Key, 0, data); err == nil {
				c.objects[object.Key], keys = data, append(keys, object.Key)
			}
			return nil
		}))
	}
	return keys
}

// upload makes a segment of the records with these keys, and returns the keys of the new objects.
func (c *keepingCopy) upload(keys ...string) []string {
	client := c.Client()
	defer client.Close()
	for _, key := range keys {
		c.Must(client.ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Key: []byte(key), Value: []byte(key)}).FirstErr())
	}
	return c.replicate(10 * time.Second)
}

// lack removes the objects with a suffix from the copy. Of the shards, it removes only those with manifests.
func (c *keepingCopy) lack(keys []string, suffix string) {
	for _, key := range keys {
		if strings.HasSuffix(key, suffix) && (suffix != ".shard" ||
			len(testbed.Try(checkpoint.ParseObject(c.objects[key])).OrFail(c.T).Shard.Partitions) > 0) {
			delete(c.objects, key)
		}
	}
}

// restore replaces the node with one that is restored from the copy, and has not started.
func (c *keepingCopy) restore() *firn.RestoreReport {
	c.Crash(machine.LoseNothing)
	c.store = objectstore.NewMemory()
	for key, data := range c.objects {
		c.Must(c.store.Put(c.Ctx(), key, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
	}
	c.Host = c.NewHost("second", c.store, c.Settings...)
	config, deps := c.Setup()
	return testbed.Try(firn.Restore(c.Ctx(), config, deps, firn.RestoreOptions{AllowDamaged: true})).OrFail(c.T)
}

// afterErasure runs a scenario on the segments "a ERASED" and "b c d". erasing has the objects that the erasure wrote.
func afterErasure(t *testing.T, body func(c *keepingCopy, erasing []string)) {
	synctest.Test(t, func(t *testing.T) {
		c := &keepingCopy{store: objectstore.NewMemory(), objects: map[string][]byte{}}
		c.Host = testbed.NewWorld(t).NewHost("first", c.store, "firn.tier.roll.ms=1000", "firn.tier.gc.grace.ms=3000",
			"firn.tier.merge.bytes=0", "firn.tier.checkpoint.interval.ms=2000")
		c.Start()
		c.Create("t", 1, "remote.storage.enable=true")
		c.upload("a", testbed.ErasedKey)
		c.upload("b", "c", "d")
		list, proof, err := keylist.Read(strings.NewReader(testbed.ErasedKey), keylist.Text, nil)
		c.Must(err)
		testbed.Try(c.Inspect().Eraser().Start(c.Ctx(), erase.Request{Topic: "t", List: list, Digest: proof.Digest})).OrFail(t)
		erasing := c.replicate(time.Minute)
		c.Equal("stage", c.Image().Erasures[0].Stage, image.ErasureDone)
		body(c, erasing)
	})
}

func (c *keepingCopy) expectRecords(want ...string) {
	c.T.Helper()
	read := c.Read("t")
	got := slices.DeleteFunc([]string{"a", testbed.ErasedKey, "b", "c", "d", "e"}, func(word string) bool {
		return !slices.Contains(strings.FieldsFunc(read, func(r rune) bool { return strings.ContainsRune(" :=[]", r) }), word)
	})
	c.Equal("records in "+read, got, want)
}

// The copy has the original of the first segment, but not its replacement. It may have deleted the key list.
func TestRebuiltManifestOmitsTheSegmentThatAnErasureReplaced(t *testing.T) {
	afterErasure(t, func(c *keepingCopy, erasing []string) {
		c.lack(c.upload("e"), ".shard")
		c.lack(erasing, testbed.SegmentObject)
		c.lack(erasing, ".keys")
		report := c.restore()
		c.Start()
		c.expectRecords("b", "c", "d", "e")
		c.Equal("lost", report.Topics[0].Partitions[0].Lost, []firn.RestoreRange{{Start: 0, End: 2}})
	})
}

func TestRebuiltManifestKeepsTheSegmentsThatAnErasureLeft(t *testing.T) {
	afterErasure(t, func(c *keepingCopy, _ []string) {
		c.lack(c.upload("e"), ".shard")
		report := c.restore()
		c.Start()
		c.expectRecords("a", "b", "c", "d", "e")
		c.Equal("lost offsets", report.LostOffsets, 0)
		c.Equal("an erasure is in doubt", strings.Contains(fmt.Sprint(report.LostShards), "erasure"), false)
	})
}

func TestRebuiltManifestRepeatsAnErasureThatNoWholeCheckpointHas(t *testing.T) {
	afterErasure(t, func(c *keepingCopy, erasing []string) {
		c.lack(erasing, ".shard")
		c.lack(erasing, testbed.SegmentObject)
		report := c.restore()
		c.Start()
		time.Sleep(2 * time.Minute)
		c.expectRecords("a", "b", "c", "d")
		c.Equal("stage", c.Image().Erasures[0].Stage, image.ErasureDone)
		testbed.ExpectWords(c.T, fmt.Sprint(report.LostShards), "the restored cluster repeats it")
	})
}
