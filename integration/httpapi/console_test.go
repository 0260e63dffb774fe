//go:build integration

package httpapi

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/tiering/objectstore"
)

// sendAged sends records of which the last is a minute old, and each a minute older than the next.
func sendAged(c *testbed.Cluster, topic string, partition int32, count int) {
	c.Helper()
	client, now := c.Client(), time.Now()
	defer client.Close()
	for i, record := range testbed.Numbered(topic, partition, 0, count, 10) {
		record.Timestamp = now.Add(time.Duration(i-count) * time.Minute)
		c.Produce(client, record)
	}
}

//suite:race
func TestConsoleShowsAllTopicsAndTrafficOnEveryNode(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		t := c.T
		c.NewVisitor(1).Call("GET /groups/none", nil, 404)
		testbed.ExpectEqual(t, "internal topics after a look at a group", testbed.Sees[view.Topics](c.NewVisitor(1), "/topics").Internal, 0)
		c.CreateReplicated("orders", 3)
		c.CreateTopic("quiet", 1, map[string]string{"cleanup.policy": "compact"})
		c.Sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(11 * time.Second)))
		for partition := range int32(3) {
			c.ProduceBatches("orders", partition, 0, 100)
		}
		for i, group := range []string{"a", "b", "c", "d"} {
			c.CommitOffsets(group, "orders", int64(10*i), 100, 100)
		}
		c.Sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(11 * time.Second)))
		for id := 1; id <= 3; id++ {
			list := testbed.Sees[view.Topics](c.NewVisitor(id), "/topics?sort=rate")
			if len(list.Topics) != 2 || list.Internal != 1 || len(list.Silent) > 0 || list.Topics[0].LocalBytes < 30_000 {
				t.Fatalf("node %d: %+v", id, list)
			}
			testbed.ExpectEqual(t, "the topics", list.Topics, []view.TopicRow{{
				Name: "orders", Partitions: 3, Replicas: 3, Offsets: 300, Rate: 30, Tiered: list.Topics[0].Tiered,
				LocalBytes: list.Topics[0].LocalBytes, GroupCount: 4,
				Groups: []view.GroupLag{{Group: "a", Lag: 100}, {Group: "b", Lag: 90}, {Group: "c", Lag: 80}},
			}, {Name: "quiet", Partitions: 1, Replicas: 1, Compacted: true, Tiered: list.Topics[1].Tiered, Groups: []view.GroupLag{}}})
			overview := testbed.Sees[view.Overview](c.NewVisitor(id), "/overview")
			last := overview.Traffic[len(overview.Traffic)-1]
			if overview.Topics != 2 || overview.Partitions != 4 || len(overview.Brokers) != 3 || last.RecordsIn < 30 ||
				last.BytesIn < 3000 || last.BytesOut != 0 || !overview.Brokers[c.Controller()-1].Controller {
				t.Errorf("node %d: %+v", id, overview)
			}
		}
		v := c.NewVisitor(c.Controller())
		testbed.ExpectEqual(t, "topics with the internal ones", testbed.Sees[view.Topics](v, "/topics?internal=true").Page.Total, 3)
		c.Sleep(10 * time.Second)
		topic := testbed.Sees[view.Topic](v, "/topics/orders")
		if p := topic.Partitions[2]; topic.Summary.Rate != 0 || p.End != 100 || len(p.ISR) != 3 || topic.Oldest <= 0 ||
			topic.Newest < topic.Oldest || !topic.Actions.Delete.Allowed || topic.Actions.Compact.Allowed {
			t.Errorf("%+v", topic)
		}

		gone := c.Others(v.Node)[0]
		c.DropOutgoing(gone)
		began := time.Now()
		testbed.ExpectEqual(t, "who is silent", testbed.Sees[view.Topics](v, "/topics").Silent, []int32{int32(gone)})
		if waited := time.Since(began); waited > 4*time.Second {
			t.Errorf("a silent broker is waited for %s", waited)
		}
		c.Heal()
	})
}

func TestConsoleChangesTopics(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		t, v := c.T, c.NewVisitor(c.Others(c.Controller())[0])
		spec := view.NewTopic{Name: "orders", Partitions: 2, Replicas: 3, Settings: map[string]string{"retention.ms": "60000"}}
		v.Call("POST /topics", spec, 200)
		v.Call("POST /topics", spec, 409)
		v.Call("POST /topics", view.NewTopic{Name: "a b"}, 400)
		v.Call("POST /topics", `{"nme":"x"}`, 400, "nme")
		v.Call("POST /topics/orders/partitions", view.MorePartitions{Total: 1}, 400)
		v.Call("POST /topics/orders/partitions", view.MorePartitions{Total: 3}, 200)
		testbed.ExpectEqual(t, "partitions", len(testbed.Sees[view.Topic](v, "/topics/orders").Partitions), 3)

		first := testbed.Sees[view.TopicSettings](v, "/topics/orders/settings").Settings
		i := slices.IndexFunc(first, func(s view.Setting) bool { return s.Name == "retention.ms" })
		if s := first[i]; i > 1 || s.Value != "60000" || s.Origin != "topic" || s.Default != "604800000" || s.Help == "" {
			t.Errorf("setting %d: %+v", i, s)
		}
		v.Call("PATCH /topics/orders/settings", view.SettingsChange{Set: map[string]string{"retention.ms": "soon"}}, 400, "soon")
		v.Call("PATCH /topics/orders/settings", view.SettingsChange{
			Set: map[string]string{"segment.ms": "5000"}, Reset: []string{"retention.ms"},
		}, 200, `"segment.ms","value":"5000","origin":"topic"`, `"retention.ms","value":"604800000","origin":"default"`)

		c.ProduceBatches("orders", 1, 0, 40)
		c.CommitOffsets("idle", "orders", 0, 5)
		reader := c.Client(kgo.ConsumerGroup("live"), kgo.ConsumeTopics("orders"))
		testbed.Must(t, reader.PollFetches(c.Ctx()).Err())
		testbed.Must(t, reader.CommitUncommittedOffsets(c.Ctx()))
		loss := testbed.Sees[view.TopicLoss](v, "/topics/orders/loss")
		if loss.Summary.Offsets != 40 || loss.Summary.GroupCount != 2 || !slices.Equal(loss.Readers, []string{"live"}) {
			t.Errorf("%+v", loss)
		}
		reader.Close()
		v.Call("DELETE /topics/orders", nil, 400, "confirm")
		v.Call("DELETE /topics/orders?confirm=order", nil, 400)
		v.Call("DELETE /topics/__consumer_offsets?confirm=__consumer_offsets", nil, 409)
		v.Call("DELETE /topics/orders?confirm=orders", nil, 200)
		v.Call("GET /topics/orders", nil, 404)
	})
}

// Each partition has one replica, so the coordinator has none of two of them.
//
// An offset reset in the console does what it previewed, and reports what is unknown.
func TestConsoleOffsetResetMatchesPreview(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		t := c.T
		c.CreateTopic("orders", 3, nil)
		for partition := range int32(3) {
			sendAged(c, "orders", partition, 10)
		}
		c.CommitOffsets("pay/eu", "orders", 2, 5, 10)
		const path = "/groups/pay%2Feu"
		for id := 1; id <= 3; id++ {
			group := testbed.Sees[view.Group](c.NewVisitor(id), path)
			var lags []string
			for _, p := range group.Partitions {
				lags = append(lags, fmt.Sprintf("%d in %.0f min", p.Lag, p.LagSeconds/60))
			}
			testbed.ExpectEqual(t, "lags", lags, []string{"8 in 8 min", "5 in 5 min", "0 in 0 min"})
			for _, list := range []string{"/groups", "/topics/orders/groups"} {
				if rows := testbed.Sees[view.Groups](c.NewVisitor(id), list).Groups; len(rows) != 1 || rows[0].Lag != 13 ||
					rows[0].State != "Empty" || rows[0].Topics != 1 || int(rows[0].LagSeconds/60) != 8 {
					t.Errorf("%s at node %d: %+v", list, id, rows)
				}
			}
		}
		v := c.NewVisitor(c.Others(c.CoordinatorOf("pay/eu"))[0])
		c.CommitOffsets("other", "orders", 1)
		for query, want := range map[string][]int64{
			"to=start": {0, 0, 0}, "to=-3": {7, 7, 7}, "to=99": {10, 10, 10}, "to=@-4m30s": {6, 6, 6}, "to=@-1s": {10, 10, 10},
			"shift=-3": {0, 2, 7}, "shift=9223372036854775807": {10, 10, 10}, "group=other": {1}, "to=4&topic=orders:2,0": {4, 4},
		} {
			var got []int64
			for _, p := range testbed.Sees[view.ResetPlan](v, path+"/reset?"+query).Partitions {
				got = append(got, p.Offset)
			}
			testbed.ExpectEqual(t, query, got, want)
		}
		for query, status := range map[string]int{
			"": 400, "to=1:5": 400, "to=soon": 400, "to=1&shift=1": 400, "to=1&topic=orders:3": 404, "to=1&topic=none": 404, "group=none": 404,
		} {
			v.Call("GET "+path+"/reset?"+query, nil, status)
		}

		plan := testbed.Sees[view.ResetPlan](v, path+"/reset?to=end")
		testbed.ExpectEqual(t, "lag after plans", testbed.Sees[view.Group](v, path).Summary.Lag, 13)
		c.ProduceBatches("orders", 0, 10, 7) // the end moves on, and the plan does not
		v.Call("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, 200)
		testbed.ExpectEqual(t, "lag after the reset", testbed.Sees[view.Group](v, path).Summary.Lag, 7)
		v.Call("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, 409, "create a new plan")
		v.Call("POST "+path+"/reset", `{"partitions":[{"topic":"none","committed":"-1","offset":"0"}]}`, 404, "none")
		v.Call("POST "+path+"/reset", `{"partitions":[{"topic":"orders","committed":"10","offset":"9007199254740993"}]}`, 200)
		v.Call("GET "+path, nil, 200, `"committed":"9007199254740993"`)
	})
}

func TestConsoleKeepsAnHourOfTraffic(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("orders", 1, nil)
		c.ProduceBatches("orders", 0, 0, 100)
		c.Read("orders", 0, 0)
		c.Sleep(59 * time.Minute)
		if first := testbed.Sees[view.Overview](c.NewVisitor(1), "/overview").Traffic[0]; first.BytesOut < 1000 || first.BytesIn < 1000 {
			c.Errorf("the first sample: %+v", first)
		}
		c.Sleep(2 * time.Minute)
		if samples := testbed.Sees[view.Overview](c.NewVisitor(1), "/overview").Traffic; len(samples) != 360 || samples[0].BytesIn != 0 {
			c.Errorf("%d samples, from %+v", len(samples), samples[0])
		}
	})
}

func TestConsoleObeysQuotas(t *testing.T) {
	testbed.InReplicated(t, 1, func(c *testbed.Cluster) {
		v := c.NewVisitor(c.Others(c.Controller())[0])
		v.Call("PUT /quotas", view.Quota{ClientID: "firn-console", Key: "controller_mutation_rate", Value: 1}, 200)
		v.Call("POST /topics", view.NewTopic{Name: "large", Partitions: 16}, 200)
		began := time.Now()
		v.Call("POST /topics", view.NewTopic{Name: "next"}, 429, "controller_mutation_rate")
		if waited := time.Since(began); waited < 4*time.Second {
			c.Errorf("the answer comes after %s", waited)
		}
	})
}

func TestConsoleHealthAndOverviewCountSameTopics(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 3, nil)
		c.CommitOffsets("readers", "events", 0) // creates __consumer_offsets
		v := c.NewVisitor(1)
		overview, health := testbed.Sees[view.Overview](v, "/overview"), testbed.Sees[view.Health](v, "/health")
		want := fmt.Sprintf("%d topic, %d partitions", overview.Topics, overview.Partitions)
		if !strings.Contains(health.Summary, want) || health.Topics != 2 {
			t.Errorf("%+v, want %q", health, want)
		}
	})
}

func TestConsoleDoesNotListImportAsConsumerGroup(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.object.store=" + testbed.SharedStore, "firn.tier.checkpoint.interval.ms=1000"}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 1, testbed.Tiered(nil))
		c.ProduceBatches("events", 0, 0, 60)
		v := c.NewVisitor(1)
		v.Call("POST /history/events/seal", nil, 200)
		c.CommitOffsets("readers", "events", 7)
		c.CommitOffsets("firn-import-0a", "events", 1)
		c.CommitOffsets("firn-import-0b", "events", 900)
		c.Sleep(10 * time.Second)
		for _, path := range []string{"/groups", "/topics", "/topics/events/groups", "/restore"} {
			if body := v.Call("GET "+path, nil, 200, "readers"); strings.Contains(string(body), "firn-import-") {
				t.Errorf("%s: %s", path, body)
			}
		}
		if positions := testbed.Sees[view.Groups](v, "/groups").Positions; positions != 2 {
			t.Errorf("the list counts %d positions", positions)
		}
		if lag := testbed.Sees[view.Group](v, "/groups/firn-import-0a").Partitions[0].Lag; lag != -1 {
			t.Errorf("the position has a lag of %d", lag)
		}
		if _, metrics := c.Get(1, "/metrics"); !strings.Contains(metrics, `"readers",partition="0"`) ||
			strings.Contains(metrics, `"firn-import-0a",partition="0"`) {
			t.Error("the metrics lack the lag of the consumer group, or have a lag for the import")
		}
	})
}

// BenchmarkPageOfTopics asks a node by HTTP for the 50 topics with the highest lag. Each topic has an offset of one of
// 100 groups.
func BenchmarkPageOfTopics(b *testing.B) {
	for _, count := range []int{100, 10_000} {
		b.Run(fmt.Sprint("topics=", count), func(b *testing.B) {
			url := "http://" + nodeWithTopics(b, count).HTTPAddr() + view.PathTopics + "?sort=lag"
			client := &http.Client{Transport: &http.Transport{}}
			defer client.CloseIdleConnections()
			for b.Loop() {
				answer := testbed.Try(client.Get(url)).OrFail(b)
				page := string(testbed.Try(io.ReadAll(answer.Body)).OrFail(b))
				answer.Body.Close()
				if !strings.Contains(page, fmt.Sprint(`"total":`, count)) || !strings.Contains(page, `"silent":[]`) {
					b.Fatal(page)
				}
			}
		})
	}
}

func nodeWithTopics(b *testing.B, count int) *firn.Node {
	config := testbed.Try(firn.LoadConfig(firn.Sources{Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.data.dir=" + machine.DataDir, "firn.log.dirs.reserve.bytes=0",
	}})).OrFail(b)
	node := testbed.Try(firn.Start(b.Context(), config, firn.Dependencies{
		Logger: slog.New(slog.DiscardHandler), FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Bucket: objectstore.NewMemory(),
	})).OrFail(b)
	b.Cleanup(func() { testbed.Must(b, node.Stop(context.Background())) })
	admin := kadm.NewClient(testbed.Try(kgo.NewClient(kgo.SeedBrokers(node.Addr()))).OrFail(b))
	defer admin.Close()
	names := make([]string, count)
	for i := range names {
		names[i] = fmt.Sprint("topic-", i)
	}
	for some := range slices.Chunk(names, count/100) {
		testbed.Must(b, testbed.Try(admin.CreateTopics(b.Context(), 1, 1, nil, some...)).OrFail(b).Error())
		var offsets kadm.Offsets
		for _, name := range some {
			offsets.AddOffset(name, 0, 0, -1)
		}
		testbed.Must(b, admin.CommitAllOffsets(b.Context(), "of-"+some[0], offsets))
	}
	return node
}
