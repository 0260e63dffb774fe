//go:build integration

package tiered

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
)

func listGarbage(s *testbed.Scenario, method string) (answer view.Garbage) {
	s.Helper()
	_, body := s.Ask(method, view.PathGarbage)
	s.Must(json.Unmarshal([]byte(body), &answer))
	return answer
}

// The bucket is held against the manifests when somebody asks, and once in a while by itself; what is wrong is told.
func TestVerifyChecksBucket(t *testing.T) {
	testbed.InScenario(t, 61, []string{"firn.tier.scrub.interval.ms=3600000"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 2, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 400)
		s.AwaitRemoteOnly("events")
		all := len(s.Objects())
		if whole := s.Verify("depth=data"); len(whole.Findings) > 0 || int(whole.Objects) < 2 || whole.Bytes == 0 {
			t.Errorf("%+v of %d objects", whole, all)
		}
		for query, want := range map[string]string{
			"depth=deep": "use one of", "depth=tails&topic=nothing": "not a tiered topic",
		} {
			if status, body := s.Ask(http.MethodPost, view.PathVerify+"?"+query); status != http.StatusConflict ||
				!strings.Contains(body, want) {
				t.Errorf("%s: %d %s", query, status, body)
			}
		}
		s.Sleep(time.Hour + time.Minute)
		if scrub := s.Verification(); !scrub.Scrub || len(scrub.Findings) > 0 {
			t.Errorf("after its time: %+v", scrub)
		}
		var lost string
		for _, key := range s.Objects() {
			if strings.Contains(key, "/seg/") {
				lost = key
			}
		}
		testbed.Must(t, s.Bucket.Delete(s.Ctx(), lost))
		found := s.Verify("depth=listing&topic=events")
		if found.Found["missing"] != 1 || len(found.Findings) != 1 || found.Findings[0].Key != lost {
			t.Errorf("%+v, lost %s", found, lost)
		}
		if _, metrics := s.Get("/metrics"); !strings.Contains(metrics, `firn_tier_verify_findings{kind="missing"} 1`) {
			t.Error("the metric does not tell")
		}
		s.Restart()
		if again := s.Verification(); again.EndedAt != found.EndedAt || len(again.Findings) != 1 {
			t.Errorf("after a restart: %+v", again)
		}
	})
}

// What waits to be deleted says for what: the grace time first, then two checkpoints without it.
func TestTierStatusExplainsPendingGarbage(t *testing.T) {
	testbed.InScenario(t, 62, []string{"firn.tier.undo.ms=0"}, func(s *testbed.Scenario) {
		s.CreateTopic("events", 1, testbed.Tiered(nil))
		s.ProduceTimed("events", 0, 600)
		s.AwaitRemoteOnly("events")
		before := len(s.Objects())
		s.AlterTopic("events", "retention.ms=3600000") // only now, because expired records are not uploaded
		s.WaitUntil("it has expired", func() bool { return listGarbage(s, http.MethodGet).Grace > 0 })
		if now := listGarbage(s, http.MethodPost); now.Due > 0 || now.Pins > 0 {
			t.Errorf("%+v", now)
		}
		s.Sleep(time.Hour)
		if now := listGarbage(s, http.MethodPost); now.Grace+now.Checkpoints+now.Pins+now.Due > 0 || now.At == 0 || now.Error != "" {
			t.Errorf("%+v", now)
		}
		if left := len(s.Objects()); left >= before {
			t.Errorf("%d objects of %d are left", left, before)
		}
	})
}

// Whichever node is asked, it shows of the tier what is true: it asks those that know.
func TestTierStatusIsCompleteOnEveryNode(t *testing.T) {
	settings := []string{"firn.tier.gc.grace.ms=3600000", "firn.tier.undo.ms=0"}
	testbed.InCluster(t, 1, 3, settings, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(nil))
		c.CreateTopic("trimmed", 1, testbed.Tiered(nil))
		for partition := range int32(3) {
			c.ProduceBatches("events", partition, 0, 300+100*int(partition))
		}
		c.ProduceBatches("trimmed", 0, 0, 600)
		c.WaitUntil("history is in the bucket, and not on the disks", func() bool {
			for _, p := range testbed.GetJSON[view.TierStatus](c, 1, view.PathTier).Partitions {
				if p.Segments == 0 || p.LocalStart == 0 {
					return false
				}
			}
			return true
		})
		trimmed := kadm.Offsets{}
		trimmed.AddOffset("trimmed", 0, 400, -1)
		testbed.Must(t, testbed.Try(c.Admin().DeleteRecords(c.Ctx(), trimmed)).OrFail(t).Error())
		c.Sleep(time.Minute)

		led := map[int32]bool{}
		for _, id := range c.Running() {
			status := testbed.GetJSON[view.TierStatus](c, id, view.PathTier)
			if int(status.Broker) != id || len(status.Partitions) != 4 {
				t.Fatalf("node %d shows %+v", id, status)
			}
			for _, p := range status.Partitions[:3] {
				led[p.Leader] = true
				end := int64(300 + 100*p.Partition)
				if p.HighWatermark != end || p.LogStart != 0 || p.LocalStart <= 0 || p.LocalStart > p.End || p.LocalBytes < 0 {
					t.Errorf("node %d shows %+v", id, p)
				}
				if p.LogEnd != end || p.UploadLagBytes < 0 {
					t.Errorf("node %d does not show what only the leader knows: %+v", id, p)
				}
			}
			var pin view.Pin
			code, body := c.HTTP(id, http.MethodPost, view.PathPins, `{"topic":"events"}`)
			testbed.Must(t, json.Unmarshal([]byte(body), &pin))
			if code != http.StatusOK || len(pin.Partitions) != 3 {
				t.Fatalf("node %d answers %d: %s", id, code, body)
			}
			for _, p := range pin.Partitions {
				if end := int64(300 + 100*p.Partition); p.HighWatermark != end || p.LastStableOffset != end || p.LogStart != 0 {
					t.Errorf("node %d pins %+v", id, p)
				}
			}
			if garbage := testbed.GetJSON[view.Garbage](c, id, view.PathGarbage); garbage.Grace == 0 || garbage.At == 0 {
				t.Errorf("node %d shows the garbage %+v", id, garbage)
			}
		}
		if len(led) != 3 {
			t.Errorf("the leaders are %v", led)
		}
		hideLeader(c)
	})
}

// hideLeader cuts a leader off. The others say that they do not know what it has.
func hideLeader(c *testbed.Cluster) {
	c.Helper()
	leader := c.LeaderOf("events", 0)
	c.Cut(leader)
	status := testbed.GetJSON[view.TierStatus](c, c.Others(leader)[0], view.PathTier)
	for _, p := range status.Partitions {
		if known := p.HighWatermark >= 0; known == (int(p.Leader) == leader) {
			c.Errorf("while node %d is cut off: %+v", leader, p)
		}
	}
	c.Heal()
}

func TestVerifyAvoidsReadsOnlyInStorageClass(t *testing.T) {
	for _, class := range []string{"", "GLACIER_IR"} {
		settings := []string{noMerges}
		if class != "" {
			settings = append(settings, "firn.object.store=s3://history?storage_class="+class)
		}
		testbed.InScenario(t, 1, settings, func(s *testbed.Scenario) {
			s.CreateTopic("other", 1, testbed.Tiered(nil))
			sendPlain(s.Clients, testbed.Numbered("other", 0, 0, 300, 100))
			uploadMixed(s, func(object int) []*kgo.Record { return testbed.Numbered("t", 0, 10*object, 10, 100) })
			want := view.Verification{Depth: "tails"}
			if class != "" {
				bytes := responseOf[view.TopicHistory](s, http.MethodGet, view.PathHistory+"/t").Summary.Use.RemoteBytes
				want = view.Verification{Depth: "listing", Avoided: &view.AvoidedReads{StorageClass: class, Objects: 4, Bytes: bytes}}
			}
			got := responseOf[view.Verification](s, http.MethodPost, view.PathVerify+"?topic=t&depth=tails&avoid_reads=true")
			testbed.ExpectEqual(t, "the verification", view.Verification{Depth: got.Depth, Avoided: got.Avoided}, want)
			s.Sleep(time.Minute)
			testbed.ExpectEqual(t, "the requested depth", s.Verify("depth=tails").Depth, "tails")
		})
	}
}
