//go:build integration

package integration

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
)

func TestHistoryShowsWhatLiesWhereAndWhatItCosts(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		t := c.t
		c.member(1).settings = []string{"firn.console.prices=gb_month=1024,writes=1000,currency=EUR"}
		c.begin(1, 2, 3)
		c.createTopic("events", 3, tiered(nil))
		c.createTopic("plain", 1, map[string]string{"remote.storage.enable": "false"})
		began := time.Now().UnixMilli()
		for partition := range int32(3) {
			c.batches("events", partition, 0, 50)
		}
		c.standsAt("late", "events", 0)
		v := c.visitor(1)
		use := func() view.HistoryUse { return sees[view.TopicHistory](v, "/history/events").Summary.Use }
		expectEqual(t, "objects before a seal", use().Objects, 0)
		v.calls("POST /history/plain/seal", nil, 409)
		v.calls("POST /history/events/seal", nil, 200, ": 3.")
		c.poll(time.Minute, time.Second, "all is in the bucket only", func() bool { return use().Objects == 3 && use().LocalBytes == 0 })
		c.sleep(20 * time.Second)
		between := time.Now().UnixMilli()
		c.batches("events", 1, 50, 20)
		expectEqual(t, "verified, by the scrub before the topic", sees[view.TopicHistory](v, "/history/events").Summary.VerifiedAt, 0)
		v.calls("POST /pins"+view.ReadsAllFormats, view.PinRequest{Topic: "events"}, 200)
		c.send(2, "POST", view.PathVerify+"?depth=listing", "")
		c.sleep(2 * time.Second)

		list := sees[view.History](v, "/history?sort=cost")
		if len(list.Topics) != 1 || list.Untiered != 1 || list.Prices.Currency != "EUR" || list.VerifiedAt < between {
			t.Fatalf("%+v", list)
		}
		row := list.Topics[0]
		if row.Oldest < began || row.RemoteUntil < row.Oldest || row.RemoteUntil >= between || row.LocalFrom < between ||
			row.Newest < row.LocalFrom || row.Pins != 1 || row.VerifiedAt != list.VerifiedAt || row.Use.Uploads != 3*730 {
			t.Errorf("%+v", row)
		}
		stored := float64(row.Use.RemoteBytes) / (1 << 20)
		if math.Abs(row.Use.Cost-stored-3*730) > 1e-9 || list.Total != row.Use {
			t.Errorf("%+v of %+v", row.Use, list.Total)
		}
		c.visitor(2).calls("GET /history", nil, 200, `"prices":null`, `"cost":-1`)

		one := sees[view.TopicHistory](v, "/history/events?retention.ms=10000")
		expectEqual(t, "months", one.Months, []view.HistoryMonth{
			{Month: "2000-01", Objects: 3, Bytes: row.Use.RemoteBytes, PlainBytes: row.Use.PlainBytes, Cost: stored},
		})
		expectEqual(t, "the shortest retentions", one.Savings[4:], []view.Saving{
			{RetentionMs: 86_400_000}, {RetentionMs: 10_000, Objects: 3, Bytes: row.Use.RemoteBytes, Cost: stored},
		})
		v.calls("GET /history/events?retention.ms=-5", nil, 400)
		if p := sees[view.Group](v, "/groups/late").Partitions[0]; !p.AtLeast || p.LagSeconds < 20 {
			t.Errorf("a group in the bucket: %+v", p)
		}
	})
}

func TestTheRestoreThatIsShownIsTheOneThatHappens(t *testing.T) {
	inCluster(t, 1, 1, []string{"firn.tier.checkpoint.interval.ms=1000"}, func(c *cluster) {
		t := c.t
		c.begin(1)
		v := c.visitor(1)
		c.createTopic("events", 1, tiered(nil))
		c.createTopic("plain", 1, map[string]string{"remote.storage.enable": "false"})
		c.batches("events", 0, 0, 60)
		c.batches("plain", 0, 0, 5)
		c.sleep(2 * time.Second)
		v.calls("POST /history/events/seal", nil, 200)
		c.sleep(5 * time.Second)
		since := time.Now().UnixMilli()
		c.batches("events", 0, 60, 40)
		c.standsAt("ahead", "events", 90)
		c.standsAt("behind", "events", 7)
		c.sleep(5 * time.Second)

		objects := len(c.objects(""))
		preview := sees[view.RestorePreview](v, "/restore")
		expectEqual(t, "objects after a look", len(c.objects("")), objects)
		if len(preview.Topics) != 2 || preview.Lost != 45 || !preview.Checkpoints[0].Used || preview.Checkpoints[0].Topics != 2 ||
			preview.Topics[0].LostFrom < since || preview.Topics[1].LostFrom >= since {
			t.Fatalf("%+v", preview)
		}
		expectEqual(t, "topics", preview.Topics, []view.RestoreTopic{
			{Name: "events", Fate: "restored", Offsets: 60, Lost: 40, Bytes: preview.Topics[0].Bytes, LostFrom: preview.Topics[0].LostFrom},
			{Name: "plain", Fate: "empty", Lost: 5, LostFrom: preview.Topics[1].LostFrom},
		})
		expectEqual(t, "groups", preview.Groups, []view.RestoreGroup{
			{Group: "ahead", Topic: "events", Committed: 90, Restored: 60, MovedBack: true},
			{Group: "behind", Topic: "events", Committed: 7, Restored: 7},
		})
		expectEqual(t, "the command", sees[view.RestorePreview](v, "/restore?topic=events").Command,
			fmt.Sprintf("firn restore --store %s --cluster %s --data-dir %s --topic events", sharedStore, sees[view.Overview](v, "/overview").ClusterID, dataDir))
		v.calls("GET /restore?topic=none", nil, 200, "not in the latest checkpoint")

		newest := preview.Checkpoints[0].Key
		must(t, c.bucket.Delete(c.context(), newest))
		try(c.bucket.PutIfAbsent(c.context(), newest, []byte("rot"))).orFail(t)
		if list := sees[view.RestorePreview](v, "/restore").Checkpoints; list[0].Damaged == "" || list[0].Used || !list[1].Used {
			t.Errorf("with a damaged checkpoint: %+v", list)
		}
		c.standsAt("another", "events", 1) // for a whole checkpoint after it
		c.sleep(5 * time.Second)

		c.crash(loseAllUnsynced, 1)
		c.wipe(1)
		c.restore(1, firn.RestoreOptions{})
		c.begin(1)
		expectEqual(t, "the end after a restore", c.endOf("events", 0), 60)
		groupOffsets{"ahead": 60, "behind": 7}.expect(c, 1, "events")
	})
}
