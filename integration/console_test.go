//go:build integration

package integration

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
)

// visitor calls the JSON API of one node.
type visitor struct {
	*cluster
	node   int
	tls    *tls.Config // nil: plain HTTP
	cookie string
}

func (c *cluster) visitor(node int) *visitor { return &visitor{cluster: c, node: node} }

// calls makes a call, given as "METHOD PATH" below /api/v1, and wants a status and some words in the answer.
func (v *visitor) calls(route string, document any, status int, words ...string) []byte {
	v.t.Helper()
	from, scheme := v.network.Host(v.clientHost), "http://"
	if v.tls != nil {
		scheme = "https://"
	}
	transport := &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: v.tls,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}
	text, isText := document.(string)
	if !isText && document != nil {
		text = string(try(json.Marshal(document)).orFail(v.t))
	}
	method, path, _ := strings.Cut(route, " ")
	request := try(http.NewRequestWithContext(v.context(), method, scheme+host(v.node)+":9644/api/v1"+path,
		strings.NewReader(text))).orFail(v.t)
	request.Header.Set("Cookie", v.cookie)
	answer := try(transport.RoundTrip(request)).orFail(v.t)
	defer answer.Body.Close()
	for _, cookie := range answer.Cookies() {
		v.cookie = cookie.Name + "=" + cookie.Value
	}
	body := try(io.ReadAll(answer.Body)).orFail(v.t)
	if answer.StatusCode != status || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(string(body), w) }) {
		v.t.Fatalf("%s at node %d: %d %s, want %d and %q", route, v.node, answer.StatusCode, body, status, words)
	}
	for _, found := range regexp.MustCompile(`"(\w+)":null`).FindAllSubmatch(body, -1) {
		if field := string(found[1]); field != "prices" && field != "rule" {
			v.t.Errorf("%s: the list %s is null", route, field)
		}
	}
	return body
}

func sees[T any](v *visitor, path string) (document T) {
	v.t.Helper()
	must(v.t, json.Unmarshal(v.calls("GET "+path, nil, http.StatusOK), &document))
	return document
}

func expectEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// standsAt has a group commit offsets, by partition.
func (c *cluster) standsAt(group, topic string, at ...int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	for partition, offset := range at {
		offsets.AddOffset(topic, int32(partition), offset, -1)
	}
	must(c.t, try(c.admin().CommitOffsets(c.context(), group, offsets)).orFail(c.t).Error())
}

// sendAged sends records of which the last is a minute old, and each a minute older than the next.
func (c *cluster) sendAged(topic string, partition int32, count int) {
	c.t.Helper()
	client, now := c.client(), time.Now()
	defer client.Close()
	for i, record := range numbered(topic, partition, 0, count, 10) {
		record.Timestamp = now.Add(time.Duration(i-count) * time.Minute)
		c.produce(client, record)
	}
}

func TestEachNodeShowsTheTopicsAndTheTrafficOfAll(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		t := c.t
		c.visitor(1).calls("GET /groups/none", nil, 404)
		expectEqual(t, "internal topics after a look at a group", sees[view.Topics](c.visitor(1), "/topics").Internal, 0)
		c.createReplicated("orders", 3)
		c.createTopic("quiet", 1, map[string]string{"cleanup.policy": "compact"})
		c.sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(11 * time.Second)))
		for partition := range int32(3) {
			c.batches("orders", partition, 0, 100)
		}
		for i, group := range []string{"a", "b", "c", "d"} {
			c.standsAt(group, "orders", int64(10*i), 100, 100)
		}
		c.sleep(time.Until(time.Now().Truncate(10 * time.Second).Add(11 * time.Second)))
		for id := 1; id <= 3; id++ {
			list := sees[view.Topics](c.visitor(id), "/topics?sort=rate")
			if len(list.Topics) != 2 || list.Internal != 1 || len(list.Silent) > 0 || list.Topics[0].LocalBytes < 30_000 {
				t.Fatalf("node %d: %+v", id, list)
			}
			expectEqual(t, "the topics", list.Topics, []view.TopicRow{{
				Name: "orders", Partitions: 3, Replicas: 3, Offsets: 300, Rate: 30, Tiered: list.Topics[0].Tiered,
				LocalBytes: list.Topics[0].LocalBytes, GroupCount: 4,
				Groups: []view.GroupLag{{Group: "a", Lag: 100}, {Group: "b", Lag: 90}, {Group: "c", Lag: 80}},
			}, {Name: "quiet", Partitions: 1, Replicas: 1, Compacted: true, Tiered: list.Topics[1].Tiered, Groups: []view.GroupLag{}}})
			overview := sees[view.Overview](c.visitor(id), "/overview")
			last := overview.Traffic[len(overview.Traffic)-1]
			if overview.Topics != 2 || overview.Partitions != 4 || len(overview.Brokers) != 3 || last.RecordsIn < 30 ||
				last.BytesIn < 3000 || last.BytesOut != 0 || !overview.Brokers[c.controller()-1].Controller {
				t.Errorf("node %d: %+v", id, overview)
			}
		}
		v := c.visitor(c.controller())
		expectEqual(t, "topics with the internal ones", sees[view.Topics](v, "/topics?internal=true").Page.Total, 3)
		c.sleep(10 * time.Second)
		topic := sees[view.Topic](v, "/topics/orders")
		if p := topic.Partitions[2]; topic.Summary.Rate != 0 || p.End != 100 || len(p.ISR) != 3 || topic.Oldest <= 0 ||
			topic.Newest < topic.Oldest || !topic.Actions.Delete.Allowed || topic.Actions.Compact.Allowed {
			t.Errorf("%+v", topic)
		}

		gone := c.others(v.node)[0]
		c.silence(gone)
		began := time.Now()
		expectEqual(t, "who is silent", sees[view.Topics](v, "/topics").Silent, []int32{int32(gone)})
		if waited := time.Since(began); waited > 4*time.Second {
			t.Errorf("a silent broker is waited for %s", waited)
		}
		c.heal()
	})
}

func TestTopicsAreChangedByTheAPI(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		t, v := c.t, c.visitor(c.others(c.controller())[0])
		spec := view.NewTopic{Name: "orders", Partitions: 2, Replicas: 3, Settings: map[string]string{"retention.ms": "60000"}}
		v.calls("POST /topics", spec, 200)
		v.calls("POST /topics", spec, 409)
		v.calls("POST /topics", view.NewTopic{Name: "a b"}, 400)
		v.calls("POST /topics", `{"nme":"x"}`, 400, "nme")
		v.calls("POST /topics/orders/partitions", view.MorePartitions{Total: 1}, 400)
		v.calls("POST /topics/orders/partitions", view.MorePartitions{Total: 3}, 200)
		expectEqual(t, "partitions", len(sees[view.Topic](v, "/topics/orders").Partitions), 3)

		first := sees[view.TopicSettings](v, "/topics/orders/settings").Settings
		i := slices.IndexFunc(first, func(s view.Setting) bool { return s.Name == "retention.ms" })
		if s := first[i]; i > 1 || s.Value != "60000" || s.Origin != "topic" || s.Default != "604800000" || s.Help == "" {
			t.Errorf("setting %d: %+v", i, s)
		}
		v.calls("PATCH /topics/orders/settings", view.SettingsChange{Set: map[string]string{"retention.ms": "soon"}}, 400, "soon")
		v.calls("PATCH /topics/orders/settings", view.SettingsChange{
			Set: map[string]string{"segment.ms": "5000"}, Reset: []string{"retention.ms"},
		}, 200, `"segment.ms","value":"5000","origin":"topic"`, `"retention.ms","value":"604800000","origin":"default"`)

		c.batches("orders", 1, 0, 40)
		c.standsAt("idle", "orders", 0, 5)
		reader := c.client(kgo.ConsumerGroup("live"), kgo.ConsumeTopics("orders"))
		must(t, reader.PollFetches(c.context()).Err())
		must(t, reader.CommitUncommittedOffsets(c.context()))
		loss := sees[view.TopicLoss](v, "/topics/orders/loss")
		if loss.Summary.Offsets != 40 || loss.Summary.GroupCount != 2 || !slices.Equal(loss.Readers, []string{"live"}) {
			t.Errorf("%+v", loss)
		}
		reader.Close()
		v.calls("DELETE /topics/orders", nil, 400, "confirm")
		v.calls("DELETE /topics/orders?confirm=order", nil, 400)
		v.calls("DELETE /topics/__consumer_offsets?confirm=__consumer_offsets", nil, 409)
		v.calls("DELETE /topics/orders?confirm=orders", nil, 200)
		v.calls("GET /topics/orders", nil, 404)
	})
}

// Each partition has one replica, so the coordinator has none of two of them.
func TestCN11AResetDoesWhatItHasShown(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		t := c.t
		c.createTopic("orders", 3, nil)
		for partition := range int32(3) {
			c.sendAged("orders", partition, 10)
		}
		c.standsAt("pay/eu", "orders", 2, 5, 10)
		const path = "/groups/pay%2Feu"
		for id := 1; id <= 3; id++ {
			group := sees[view.Group](c.visitor(id), path)
			var lags []string
			for _, p := range group.Partitions {
				lags = append(lags, fmt.Sprintf("%d in %.0f min", p.Lag, p.LagSeconds/60))
			}
			expectEqual(t, "lags", lags, []string{"8 in 8 min", "5 in 5 min", "0 in 0 min"})
			for _, list := range []string{"/groups", "/topics/orders/groups"} {
				if rows := sees[view.Groups](c.visitor(id), list).Groups; len(rows) != 1 || rows[0].Lag != 13 ||
					rows[0].State != "Empty" || rows[0].Topics != 1 || int(rows[0].LagSeconds/60) != 8 {
					t.Errorf("%s at node %d: %+v", list, id, rows)
				}
			}
		}
		v := c.visitor(c.others(c.coordinatorOf("pay/eu"))[0])
		c.standsAt("other", "orders", 1)
		for query, want := range map[string][]int64{
			"to=start": {0, 0, 0}, "to=-3": {7, 7, 7}, "to=99": {10, 10, 10}, "to=@-4m30s": {6, 6, 6}, "to=@-1s": {10, 10, 10},
			"shift=-3": {0, 2, 7}, "shift=9223372036854775807": {10, 10, 10}, "group=other": {1}, "to=4&topic=orders:2,0": {4, 4},
		} {
			var got []int64
			for _, p := range sees[view.ResetPlan](v, path+"/reset?"+query).Partitions {
				got = append(got, p.Offset)
			}
			expectEqual(t, query, got, want)
		}
		for query, status := range map[string]int{
			"": 400, "to=1:5": 400, "to=soon": 400, "to=1&shift=1": 400, "to=1&topic=orders:3": 404, "to=1&topic=none": 404, "group=none": 404,
		} {
			v.calls("GET "+path+"/reset?"+query, nil, status)
		}

		plan := sees[view.ResetPlan](v, path+"/reset?to=end")
		expectEqual(t, "lag after plans", sees[view.Group](v, path).Summary.Lag, 13)
		c.batches("orders", 0, 10, 7) // the end moves on, and the plan does not
		v.calls("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, 200)
		expectEqual(t, "lag after the reset", sees[view.Group](v, path).Summary.Lag, 7)
		v.calls("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, 409, "create a new plan")
		v.calls("POST "+path+"/reset", `{"partitions":[{"topic":"none","committed":"-1","offset":"0"}]}`, 404, "none")
		v.calls("POST "+path+"/reset", `{"partitions":[{"topic":"orders","committed":"10","offset":"9007199254740993"}]}`, 200)
		v.calls("GET "+path, nil, 200, `"committed":"9007199254740993"`)
	})
}

func TestCN10OffsetsOfOneTopicAreDeleted(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		t := c.t
		c.createTopic("read", 2, nil)
		c.createTopic("left", 1, nil)
		c.batches("read", 0, 0, 20)
		for _, kind := range []string{"classic", "consumer"} {
			c.standsAt(kind, "read", 1)
			c.standsAt(kind, "left", 0)
			options := []kgo.Opt{kgo.ConsumerGroup(kind), kgo.ConsumeTopics("read"), kgo.DisableAutoCommit()}
			if kind == "consumer" {
				options = append(options, kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
			}
			reader, v, path := c.client(options...), c.visitor(c.others(c.coordinatorOf(kind))[0]), "/groups/"+kind
			must(t, reader.PollFetches(c.context()).Err())
			group := sees[view.Group](v, path)
			if last := group.Partitions[len(group.Partitions)-1]; group.Summary.Type != kind || len(group.Members) != 1 ||
				group.Members[0].Partitions != 2 || last.Member != group.Members[0].ID || last.Committed != -1 ||
				group.Actions.Reset.Allowed || group.Actions.Delete.Allowed || group.Summary.Topics != 2 {
				t.Errorf("%+v", group)
			}
			plan := sees[view.ResetPlan](v, path+"/reset?to=start")
			v.calls("POST "+path+"/reset", view.Reset{Partitions: plan.Partitions}, 409, "members")
			v.calls("DELETE "+path+"?confirm="+kind, nil, 409, "members")
			v.calls("DELETE "+path+"/offsets?topic=read", nil, 409, "GROUP_SUBSCRIBED_TO_TOPIC")
			v.calls("DELETE "+path+"/offsets", nil, 400)
			v.calls("DELETE "+path+"/offsets?topic=left", nil, 200)
			v.calls("DELETE "+path+"/offsets?topic=left", nil, 404)
			expectEqual(t, "topics that are left", sees[view.Group](v, path).Summary.Topics, 1)
			reader.Close()
			v.calls("DELETE "+path, nil, 400, "confirm")
			v.calls("DELETE "+path+"?confirm="+kind, nil, 200)
			v.calls("GET "+path, nil, 404)
		}
	})
}

func TestTheOverviewKeepsAnHourOfTraffic(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		c.createTopic("orders", 1, nil)
		c.batches("orders", 0, 0, 100)
		c.read("orders", 0, 0)
		c.sleep(59 * time.Minute)
		if first := sees[view.Overview](c.visitor(1), "/overview").Traffic[0]; first.BytesOut < 1000 || first.BytesIn < 1000 {
			c.t.Errorf("the first sample: %+v", first)
		}
		c.sleep(2 * time.Minute)
		if samples := sees[view.Overview](c.visitor(1), "/overview").Traffic; len(samples) != 360 || samples[0].BytesIn != 0 {
			c.t.Errorf("%d samples, from %+v", len(samples), samples[0])
		}
	})
}

func TestAQuotaHoldsForTheConsole(t *testing.T) {
	inReplicated(t, 1, func(c *cluster) {
		v := c.visitor(c.others(c.controller())[0])
		v.calls("PUT /quotas", view.Quota{ClientID: "firn-console", Key: "controller_mutation_rate", Value: 1}, 200)
		v.calls("POST /topics", view.NewTopic{Name: "large", Partitions: 16}, 200)
		began := time.Now()
		v.calls("POST /topics", view.NewTopic{Name: "next"}, 429, "controller_mutation_rate")
		if waited := time.Since(began); waited < 4*time.Second {
			c.t.Errorf("the answer comes after %s", waited)
		}
	})
}
