//go:build integration

package repair

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/segment"
)

// halfLocal is a cluster in which the first object of topic t is merged, and the replicas have its records only from
// the offset local on.
type halfLocal struct {
	objectCluster
	sent  []*kgo.Record
	local int64
	key   string
}

func mergeWithEvicted(c objectCluster, sent []*kgo.Record) *halfLocal {
	c.evict()
	c.Configure(4, "t", "local.retention.ms=-2")
	h := &halfLocal{objectCluster: c, local: int64(len(sent)), sent: append(sent, c.upload(19)...)}
	c.SetForAll("firn.tier.merge.bytes", "16777216")
	c.Within(time.Hour, "the first objects are merged and deleted", func() bool {
		h.key = c.Segments()[0]
		return testbed.Try(segment.ParseKey(h.key)).OrFail(c.T).EndOffset > h.local
	})
	c.SetForAll("firn.tier.merge.bytes", "0")
	return h
}

// withHalfLocal runs a scenario on a single node. If sealed is true, a manifest object lists the merged object.
func withHalfLocal(t *testing.T, sealed bool, body func(c *halfLocal)) {
	withSealedObjects(t, nil, func(c objectCluster) {
		h := mergeWithEvicted(c, c.upload(1))
		if sealed {
			h.sent = append(h.sent, c.upload(6)...)
		}
		body(h)
	})
}

// split damages the object, and checks that local retention passes it. It returns the intact object.
func (c *halfLocal) split(how string) []byte {
	c.Helper()
	intact := c.damage(c.key, how)
	c.verify()
	c.Configure(4, "t", "local.retention.ms=1")
	c.Within(10*time.Minute, "local retention continues", func() bool { return c.localStart(c.LeaderOf("t", 0)) > c.local })
	c.evict()
	c.Sleep(2 * time.Minute) // garbage is collected
	testbed.ExpectSame(c.T, c.Read("t", 0, c.local), c.sent[c.local:])
	c.Equal("the error at a lost offset", kafka.Errno(c.FetchAt(c.LeaderOf("t", 0), "", 0).ErrorCode), kafka.KafkaStorageError)
	testbed.ExpectWords(c.T, c.Findings(4), "objects_damaged", fmt.Sprintf("(offsets 0 to %d of t-0)", c.local-1),
		c.key[strings.LastIndex(c.key, "-")+1:])
	c.Equal("the damaged object is in the bucket", c.kept(), how != "missing")
	return intact
}

// stopSealing makes a single node keep its manifest entries in the metadata.
func (c objectCluster) stopSealing() {
	equip := c.Member(4).Equip
	c.Member(4).Equip = func(d *firn.Dependencies) {
		equip(d)
		d.Thresholds.Manifest.Head = 100
	}
	c.Restart(4)
}

func (c *halfLocal) kept() bool { return slices.Contains(c.Segments(), c.key) }

func (c *halfLocal) putBack(intact []byte) {
	c.Must(c.Bucket.Delete(c.Ctx(), c.key))
	c.PutObject(c.key, intact)
	c.verify()
	c.Sleep(5 * time.Second)
	c.expectNoDamage()
	c.Within(10*time.Minute, "the replaced object is deleted", func() bool { return !c.kept() })
}

//suite:compat
func TestObjectWithoutItsStartOnAnyReplicaIsKeptWhileItsEndIsUploaded(t *testing.T) {
	withObjects(t, func(cluster objectCluster, sent []*kgo.Record) {
		c := mergeWithEvicted(cluster, sent)
		intact := c.split("corrupt")
		c.verify()
		findings := testbed.GetJSON[view.Verification](c.Cluster, 4, view.PathVerify).Findings
		c.Equal("the findings, which must not call the kept object unknown", len(findings), 1)
		c.putBack(intact)
		testbed.ExpectSame(t, c.ReadAll("t", 0), c.sent)
	})
}

//suite:compat
func TestObjectWithoutItsStartCanBePutBackAfterARestart(t *testing.T) {
	for how, sealed := range map[string]bool{"missing": false, "short": true} {
		t.Run(how, func(t *testing.T) {
			withHalfLocal(t, sealed, func(c *halfLocal) {
				intact := c.split(how)
				c.Restart(4)
				c.putBack(intact)
				c.restoreNode()
				testbed.ExpectSame(t, c.ReadTo("t", 0, 0, int64(len(c.sent))), c.sent)
			})
		})
	}
}

func TestObjectWithoutItsStartIsDeletedOnlyWhenItsRecordsAreGivenUp(t *testing.T) {
	withHalfLocal(t, false, func(c *halfLocal) {
		c.split("corrupt")
		c.Member(4).Post(view.PathErase+"/t?format=offsets", fmt.Sprint("0:", c.local))
		c.Sleep(5 * time.Minute)
		c.Equal("the erasure waits", c.Inspect(4).Image().Erasing(c.TopicT().ID), true)
		c.Equal("the damaged object is in the bucket", c.kept(), true)
		c.dropBelow(c.local)
		c.Within(time.Hour, "the erasure is done", func() bool { return !c.Inspect(4).Image().Erasing(c.TopicT().ID) })
		c.Equal("the damaged object is in the bucket", c.kept(), false)
		c.expectNoDamage()
		testbed.ExpectSame(t, c.ReadAll("t", 0), c.sent[c.local+1:])
	})
}

// An earlier checkpoint lists the corrupt object instead of the placeholder, and the object has the right size.
func TestObjectWithoutItsStartIsNotRestoredAsWhole(t *testing.T) {
	withSealedObjects(t, nil, func(cluster objectCluster) {
		cluster.stopSealing()
		c := mergeWithEvicted(cluster, cluster.upload(1))
		c.split("corrupt")
		c.Crash(machine.LoseAllUnsynced, 4)
		c.Wipe(4)
		c.RejectsRestore(4, firn.RestoreOptions{}, fmt.Sprintf("(offsets 0–%d) is missing", c.local))
		c.Restore(4, firn.RestoreOptions{AllowDamaged: true})
		c.Begin(4)
		testbed.ExpectSame(t, c.ReadTo("t", 0, c.local, int64(len(c.sent))), c.sent[c.local:])
	})
}

// mergeChunks is like mergeWithEvicted for 24 records, of which almost four fit into a chunk.
func mergeChunks(c objectCluster) *halfLocal {
	sent, client := testbed.Numbered("t", 0, 0, 24, segment.DefaultChunkBytes/4), c.Client()
	for i, r := range sent {
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(r.Value) // so that the client cannot compress it
		c.Produce(client, r)
		c.AwaitUploadOfT()
	}
	return mergeWithEvicted(c, sent)
}

// Readers could get these records from the object's intact chunks until a placeholder replaced it.
func TestObjectWithoutItsStartKeepsServingTheRecordsAfterItsCorruptChunk(t *testing.T) {
	withSealedObjects(t, nil, func(cluster objectCluster) {
		c := mergeChunks(cluster)
		intact := c.damage(c.key, "corrupt")
		c.verify()
		c.Equal("the error in an intact chunk, at first", c.FetchAt(4, "", 20).ErrorCode, 0)
		c.Configure(4, "t", "local.retention.ms=1")
		c.Within(10*time.Minute, "local retention continues", func() bool { return c.localStart(4) > c.local })
		c.Sleep(2 * time.Minute)
		c.Equal("the error in an intact chunk", c.FetchAt(4, "", 20).ErrorCode, 0)
		testbed.ExpectSame(t, c.Read("t", 0, 4), c.sent[4:])
		testbed.ExpectWords(t, c.Findings(4), "objects_damaged", "(offsets 0 to 3 of t-0)")
		c.Equal("the damaged object is in the bucket", c.kept(), true)
		c.putBack(intact)
		testbed.ExpectSame(t, c.ReadAll("t", 0), c.sent)
	})
}

//suite:compat
func TestObjectWithoutItsStartKeepsServingTheRecordsBeforeItsCorruptChunk(t *testing.T) {
	for _, ending := range []string{"restored", "trimmed"} {
		t.Run(ending, func(t *testing.T) {
			withSealedObjects(t, nil, func(cluster objectCluster) {
				if ending == "trimmed" { // the original may outlast a placeholder that expires in a manifest object
					cluster.stopSealing()
				}
				c := mergeChunks(cluster)
				intact := c.damage(c.key, "missing")
				corrupt := slices.Clone(intact)
				corrupt[segment.DefaultChunkBytes*9/2] ^= 1 // beyond the first 4 MiB, which a fetch downloads at once
				c.PutObject(c.key, corrupt)
				c.verify()
				c.Equal("the error in an intact chunk, at first", c.FetchAt(4, "", 0).ErrorCode, 0)
				c.Configure(4, "t", "local.retention.ms=1")
				c.Within(10*time.Minute, "local retention continues", func() bool { return c.localStart(4) > c.local })
				c.Sleep(2 * time.Minute)
				c.Equal("the error in an intact chunk", c.FetchAt(4, "", 0).ErrorCode, 0)
				c.Restart(4)
				c.dropBelow(1)
				c.Sleep(2 * time.Minute) // garbage is collected
				c.verify()
				testbed.ExpectSame(t, c.ReadTo("t", 0, 1, 15), c.sent[1:15])
				testbed.ExpectSame(t, c.Read("t", 0, 20), c.sent[20:])
				testbed.ExpectWords(t, c.Findings(4), "objects_damaged", "(offsets 15 to 19 of t-0)")
				findings := testbed.GetJSON[view.Verification](c.Cluster, 4, view.PathVerify).Findings
				c.Equal("the findings, which must not call the kept object unknown", len(findings), 1)
				c.Equal("the damaged object is in the bucket", c.kept(), true)
				if ending == "restored" {
					c.putBack(intact)
					testbed.ExpectSame(t, c.ReadAll("t", 0), c.sent[1:])
					return
				}
				c.dropBelow(c.local)
				c.Within(time.Hour, "the damaged object is deleted", func() bool { return !c.kept() })
			})
		})
	}
}

// Uploads are slow, so the readers come before any second repair.
func TestPartialRepairHidesNoIntactRecord(t *testing.T) {
	withSealedObjects(t, nil, func(cluster objectCluster) {
		cluster.stopSealing()
		c := mergeChunks(cluster)
		corrupt := c.damage(c.key, "missing")
		corrupt[segment.DefaultChunkBytes*9/2] ^= 1
		c.PutObject(c.key, corrupt)
		c.verify()
		before := c.TierOfT().Segments
		c.inject(testbed.SegmentPuts(), objectstoretest.Delay(5*time.Second))
		c.Within(10*time.Minute, "the object is replaced", func() bool { return c.TierOfT().Segments != before })
		c.Sleep(time.Second)
		for _, offset := range []int64{0, 14, 20, 23} {
			c.Equal(fmt.Sprint("the error at offset ", offset), c.FetchAt(4, "", offset).ErrorCode, 0)
		}
		testbed.ExpectWords(t, c.Findings(4), "objects_damaged", "(offsets 15 to 19 of t-0)")
	})
}

func TestObjectIsRepairedWholeIfTheReplicasHaveItsCorruptPart(t *testing.T) {
	withSealedObjects(t, nil, func(c objectCluster) {
		sent, client := testbed.Numbered("t", 0, 0, 12, segment.DefaultChunkBytes/4), c.Client()
		for i, r := range sent {
			_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(r.Value)
			if i == 2 {
				c.evict()
				c.Configure(4, "t", "local.retention.ms=-2")
			}
			c.Produce(client, r)
			c.AwaitUploadOfT()
		}
		sent = append(sent, c.upload(19)...)
		c.SetForAll("firn.tier.merge.bytes", "16777216")
		var key string
		c.Within(time.Hour, "the first objects are merged and deleted", func() bool {
			key = c.Segments()[0]
			return testbed.Try(segment.ParseKey(key)).OrFail(t).EndOffset > 6
		})
		c.SetForAll("firn.tier.merge.bytes", "0")
		corrupt := c.damage(key, "missing")
		corrupt[segment.DefaultChunkBytes*3/2] ^= 1
		c.PutObject(key, corrupt)
		c.verify()
		c.Within(20*time.Minute, "the damaged object is deleted", func() bool { return !slices.Contains(c.Segments(), key) })
		c.expectNoDamage()
		c.evict()
		testbed.ExpectSame(t, c.ReadAll("t", 0), sent)
	})
}
