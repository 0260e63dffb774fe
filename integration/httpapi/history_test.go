//go:build integration

package httpapi

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestHistoryShowsLocationAndCost(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		t := c.T
		c.Member(1).Settings = []string{"firn.console.prices=gb_month=1024,writes=1000,currency=EUR"}
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(nil))
		c.CreateTopic("plain", 1, map[string]string{"remote.storage.enable": "false"})
		began := time.Now().UnixMilli()
		for partition := range int32(3) {
			c.ProduceBatches("events", partition, 0, 50)
		}
		c.CommitOffsets("late", "events", 0)
		v := c.NewVisitor(1)
		use := func() view.HistoryUse { return testbed.Sees[view.TopicHistory](v, "/history/events").Summary.Use }
		testbed.ExpectEqual(t, "objects before a seal", use().Objects, 0)
		v.Call("POST /history/plain/seal", nil, 409)
		v.Call("POST /history/events/seal", nil, 200, ": 3.")
		c.Await(time.Minute, time.Second, "all is in the bucket only", func() bool { return use().Objects == 3 && use().LocalBytes == 0 })
		c.Sleep(20 * time.Second)
		between := time.Now().UnixMilli()
		c.ProduceBatches("events", 1, 50, 20)
		testbed.ExpectEqual(t, "verified, by the scrub before the topic", testbed.Sees[view.TopicHistory](v, "/history/events").Summary.VerifiedAt, 0)
		v.Call("POST /pins", view.PinRequest{Topic: "events"}, 200)
		c.HTTP(2, "POST", view.PathVerify+"?depth=listing", "")
		c.Sleep(2 * time.Second)

		list := testbed.Sees[view.History](v, "/history?sort=cost")
		if len(list.Topics) != 1 || list.Untiered != 1 || list.Prices.Currency != "EUR" || list.VerifiedAt < between {
			t.Fatalf("%+v", list)
		}
		row := list.Topics[0]
		if row.Oldest < began || row.RemoteUntil < row.Oldest || row.RemoteUntil >= between || row.LocalFrom < between ||
			row.Newest < row.LocalFrom || row.Pins != 1 || row.VerifiedAt != list.VerifiedAt || row.Use.Uploads != 3 {
			t.Errorf("%+v", row)
		}
		stored := float64(row.Use.RemoteBytes) / (1 << 20)
		if math.Abs(row.Use.Cost-stored-3) > 1e-9 || list.Total != row.Use {
			t.Errorf("%+v of %+v", row.Use, list.Total)
		}
		if b := list.Bill; b.Bytes != row.Use.RemoteBytes+max(list.Risk.Backup.Bytes, 0) || b.Total < row.Use.Cost ||
			b.Requests != max(list.Requests.Cost, row.Use.Uploads) || b.Total != float64(b.Bytes)/(1<<20)+b.Requests {
			t.Errorf("%+v of %+v and %+v", b, list.Total, list.Requests)
		}
		if b := testbed.Sees[view.History](v, "/history?search=other").Bill; b.Bytes < row.Use.RemoteBytes ||
			b.Writes < row.Use.Uploads {
			t.Errorf("with a search: %+v", b)
		}
		c.NewVisitor(2).Call("GET /history", nil, 200, `"prices":null`, `"cost":-1`)

		one := testbed.Sees[view.TopicHistory](v, "/history/events?retention.ms=10000")
		testbed.ExpectEqual(t, "months", one.Months, []view.HistoryMonth{
			{Month: "2000-01", Objects: 3, Bytes: row.Use.RemoteBytes, PlainBytes: row.Use.PlainBytes, Cost: stored},
		})
		testbed.ExpectEqual(t, "the shortest retentions", one.Savings[4:], []view.Saving{
			{RetentionMs: 86_400_000}, {RetentionMs: 10_000, Objects: 3, Bytes: row.Use.RemoteBytes, Cost: stored},
		})
		v.Call("GET /history/events?retention.ms=-5", nil, 400)
		if p := testbed.Sees[view.Group](v, "/groups/late").Partitions[0]; !p.AtLeast || p.LagSeconds < 20 {
			t.Errorf("a group in the bucket: %+v", p)
		}
	})
}

func TestHistoryBillCountsADedicatedControllerAndDeletedTopics(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.console.prices=gb_month=1,writes=1"}, func(c *testbed.Cluster) {
		c.ControllersOnly([]int{1}, 2)
		registry, equip := prometheus.NewRegistry(), c.Member(1).Equip
		c.Member(1).Equip = func(d *firn.Dependencies) { equip(d); d.Registry = registry }
		c.Begin(1, 2)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 50)
		v := c.NewVisitor(2)
		v.Call("POST /history/events/seal", nil, 200)
		var before view.History
		c.Await(time.Minute, time.Second, "the upload", func() bool {
			before = testbed.Sees[view.History](v, "/history")
			return before.Total.Objects == 1
		})
		metrics := testbed.Try(objectstore.NewMetrics(registry)).OrFail(c.T)
		metrics.Sent("bucket", "put_object")
		c.DeleteTopic("events")
		after := testbed.Sees[view.History](v, "/history")
		if after.Bill.Writes < after.Requests.Writes+0.99 || after.Total.RemoteBytes != 0 || after.Bill.Bytes < before.Total.RemoteBytes {
			c.Errorf("%+v, with the brokers' %+v, after deleting %+v", after.Bill, after.Requests, before.Total)
		}
	})
}

//suite:compat
func TestHistoryCountsABackfillOnceAndSavesNoHiddenRecords(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.console.prices=gb_month=1,writes=1"}, func(c *testbed.Cluster) {
		registry, equip := prometheus.NewRegistry(), c.Member(1).Equip
		c.Member(1).Equip = func(d *firn.Dependencies) { equip(d); d.Registry = registry }
		c.Begin(1)
		v := c.NewVisitor(1)
		c.CreateTopic("t", 1, testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 50)
		v.Call("POST /history/t/seal", nil, 200)
		const backfill = 100_000
		metrics := testbed.Try(objectstore.NewMetrics(registry)).OrFail(c.T)
		for range backfill {
			metrics.Sent("bucket", "put_object")
		}
		testbed.ExpectEqual(c.T, "early", testbed.Sees[view.History](v, "/history").Requests.Early, true)
		c.Sleep(time.Hour + time.Minute)
		metrics.Sent("bucket", "put_object")
		c.Sleep(time.Hour)
		if r := testbed.Sees[view.History](v, "/history").Requests; r.Early || math.Round(r.Writes) != backfill+728 {
			c.Errorf("%+v, want the backfill once, and one write in each later hour but the present one", r)
		}

		saved := func() int64 {
			savings := testbed.Sees[view.TopicHistory](v, "/history/t?retention.ms=10000").Savings
			return savings[len(savings)-1].Objects
		}
		testbed.ExpectEqual(c.T, "saved objects", saved(), 1)
		c.Must(c.DeleteBelow(50))
		testbed.ExpectEqual(c.T, "stored objects", testbed.Sees[view.History](v, "/history").Total.Objects, 1)
		testbed.ExpectEqual(c.T, "saved objects after their deletion", saved(), 0)
	})
}

func TestHistoryRestorePreviewMatchesRestore(t *testing.T) {
	// The subject is the preview of what a cluster without the backup loses.
	testbed.InCluster(t, 1, 1, []string{testbed.NoBackup, "firn.tier.checkpoint.interval.ms=1000"}, func(c *testbed.Cluster) {
		t := c.T
		c.Begin(1)
		v := c.NewVisitor(1)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		c.CreateTopic("plain", 1, map[string]string{"remote.storage.enable": "false"})
		c.ProduceBatches("events", 0, 0, 60)
		c.ProduceBatches("plain", 0, 0, 5)
		c.Sleep(2 * time.Second)
		v.Call("POST /history/events/seal", nil, 200)
		c.Sleep(5 * time.Second)
		since := time.Now().UnixMilli()
		c.ProduceBatches("events", 0, 60, 40)
		c.CommitOffsets("ahead", "events", 90)
		c.CommitOffsets("behind", "events", 7)
		c.Sleep(5 * time.Second)

		objects := len(c.Objects(""))
		preview := testbed.Sees[view.RestorePreview](v, "/restore")
		testbed.ExpectEqual(t, "objects after a look", len(c.Objects("")), objects)
		if len(preview.Topics) != 2 || preview.Lost != 45 || !preview.Checkpoints[0].Used || preview.Checkpoints[0].Topics != 2 ||
			preview.Topics[0].LostFrom < since || preview.Topics[1].LostFrom >= since {
			t.Fatalf("%+v", preview)
		}
		testbed.ExpectEqual(t, "topics", preview.Topics, []view.RestoreTopic{
			{Name: "events", Fate: "restored", State: "whole", Offsets: 60, Lost: 40, Bytes: preview.Topics[0].Bytes, LostFrom: preview.Topics[0].LostFrom},
			{Name: "plain", Fate: "empty", Lost: 5, LostFrom: preview.Topics[1].LostFrom},
		})
		testbed.ExpectEqual(t, "groups", preview.Groups, []view.RestoreGroup{
			{Group: "ahead", Topic: "events", Committed: 90, Restored: 60, MovedBack: true},
			{Group: "behind", Topic: "events", Committed: 7, Restored: 7},
		})
		testbed.ExpectEqual(t, "the command", testbed.Sees[view.RestorePreview](v, "/restore?topic=events").Command,
			fmt.Sprintf("firn restore --store %s --cluster %s --data-dir %s --topic events", testbed.SharedStore, testbed.Sees[view.Overview](v, "/overview").ClusterID, machine.DataDir))
		v.Call("GET /restore?topic=none", nil, 200, "not in the latest checkpoint")

		newest := preview.Checkpoints[0].Key
		testbed.Must(t, c.Bucket.Delete(c.Ctx(), newest))
		testbed.Try(c.Bucket.PutIfAbsent(c.Ctx(), newest, []byte("rot"))).OrFail(t)
		if list := testbed.Sees[view.RestorePreview](v, "/restore").Checkpoints; list[0].Damaged == "" || list[0].Used || !list[1].Used {
			t.Errorf("with a damaged checkpoint: %+v", list)
		}
		c.CommitOffsets("another", "events", 1) // for a whole checkpoint after it
		c.Sleep(5 * time.Second)

		c.Crash(machine.LoseAllUnsynced, 1)
		c.Wipe(1)
		c.Restore(1, firn.RestoreOptions{})
		c.Begin(1)
		testbed.ExpectEqual(t, "the end after a restore", c.EndOf("events", 0), 60)
		testbed.GroupOffsets{"ahead": 60, "behind": 7}.Expect(c, 1, "events")
	})
}
