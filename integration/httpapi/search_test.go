//go:build integration

package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/integration/testbed"
)

func linesOf[T any](t *testing.T, body string) (lines []T) {
	t.Helper()
	for text := range strings.Lines(body) {
		var line T
		testbed.Must(t, json.Unmarshal([]byte(text), &line))
		lines = append(lines, line)
	}
	return lines
}

// messages asks node 1 for one page of a search.
func messages(c *testbed.Cluster, search string) (found []view.Message, last view.MessagesUpdate) {
	c.Helper()
	status, body := c.Get(1, view.PathMessages+"/"+search)
	if status != http.StatusOK {
		c.Fatalf("%s: %d %s", search, status, body)
	}
	for _, last = range linesOf[view.MessagesUpdate](c.T, body) {
		found = append(found, last.Messages...)
	}
	if last.Error != "" {
		c.Fatalf("%s: %s", search, last.Error)
	}
	return found, last
}

func findsValues(c *testbed.Cluster, search string, want ...string) view.MessagesUpdate {
	c.Helper()
	found, last := messages(c, search)
	var got []string
	for _, message := range found {
		if message.Marker != "" {
			message.Value.Text = message.Marker
		}
		got = append(got, strings.TrimRight(message.Value.Text, "."))
	}
	if !slices.Equal(got, want) {
		c.Errorf("%s: %q, want %q", search, got, want)
	}
	return last
}

// writeNumbered writes v0, v1, … to three partitions in turn, a second apart, and tells the time of the first.
func writeNumbered(c *testbed.Cluster, topic string, count, padding int) time.Time {
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(64<<10), kgo.DisableIdempotentWrite())
	first := time.Now().Add(-time.Hour)
	var all []*kgo.Record
	for i := range count {
		all = append(all, &kgo.Record{
			Topic: topic, Partition: int32(i % 3), Key: fmt.Append(nil, "k", i%10), Timestamp: first.Add(time.Duration(i) * time.Second),
			Value: fmt.Append(nil, "v", i, strings.Repeat(".", padding)), Headers: []kgo.RecordHeader{{Key: "odd", Value: fmt.Append(nil, i%2)}},
		})
	}
	c.Must(client.ProduceSync(c.Ctx(), all...).FirstErr())
	return first
}

// browse begins a GET at node 1, whose answer is read as it comes.
func browse(c *testbed.Cluster, user, path string) *http.Response {
	from := c.Network.Host(testbed.ClientHost)
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}}
	request := testbed.Try(http.NewRequestWithContext(c.T.Context(), http.MethodGet, "http://"+testbed.HostName(1)+":9644"+path, nil)).OrFail(c.T)
	if user != "" {
		request.SetBasicAuth(user, "of-a-test")
	}
	return testbed.Try(client.Do(request)).OrFail(c.T)
}

// A search starts at its offset or timestamp in every partition.
//
//suite:race
func TestSearchCoversAllPartitionsAndTiersFromAnyNode(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, testbed.Tiered(map[string]string{"internal.segment.bytes": "300000"}))
		first := writeNumbered(c, "events", 1200, 4000)
		c.Within(20*time.Minute, "the oldest records are in the bucket only", func() bool {
			_, body := c.Get(1, view.PathTier)
			tier := linesOf[view.TierStatus](c.T, body)[0].Partitions
			return len(tier) == 3 && tier[0].LocalStart > 0 && tier[1].LocalStart > 0 && tier[2].LocalStart > 0
		})
		at := func(i int) int64 { return first.Add(time.Duration(i) * time.Second).UnixMilli() }
		last := findsValues(c, "events?limit=4", "v1199", "v1198", "v1197", "v1196")
		findsValues(c, "events?limit=2&cursor="+last.Cursor, "v1195", "v1194")
		findsValues(c, "events?start=oldest&limit=2", "v0", "v1")
		findsValues(c, "events?start=offset&offset=100&limit=4", "v300", "v301", "v302", "v303")
		findsValues(c, "events?start=offset&offset=100&limit=2&partition=2", "v302", "v305")
		findsValues(c, fmt.Sprintf("events?start=time&time=%d&until=%d", at(500), at(503)), "v500", "v501", "v502")
		findsValues(c, fmt.Sprintf("events?until=%d", at(2)), "v1", "v0")
		findsValues(c, "events?key=K7&ignore_case=true&header=odd=1&limit=2", "v1197", "v1187")
		last = findsValues(c, `events?value=^v1?11\.&regex=true`, "v111", "v11")
		if last.End != view.EndDone || last.Cursor != "" || last.Progress.Offsets != 1200 || last.Progress.TotalOffsets != 1200 {
			c.Errorf("the last line: %+v", last)
		}
		if last := findsValues(c, "events?start=offset&offset=9999&partition=0"); len(last.Notes) != 1 {
			c.Errorf("no word on an offset that is not there: %+v", last)
		}

		_, body := c.Get(1, view.PathMessages+"/events/1/0")
		if one := linesOf[view.Message](c.T, body)[0]; len(one.Value.Text) != 4002 || one.Value.Cut || one.Headers[0].Value.Text != "1" {
			c.Errorf("one message: %.300s", body)
		}
		if _, body := c.Get(1, view.PathMessages+"/events/2/1/key"); body != "k5" {
			c.Errorf("one key: %q", body)
		}
		if _, body := c.Get(1, view.PathMessages+"/events/download?key=k3"); strings.Count(body, `"key":"k3"`) != 120 {
			c.Errorf("a download of %d lines", strings.Count(body, "\n"))
		}
		for path, want := range map[string]int{
			"nothing": 404, "events/0/400": 404, "events/0/9999": 404, "events/3/0": 400, "events?cursor=x": 400, "events/download?start=live": 400,
		} {
			if status, body := c.Get(1, view.PathMessages+"/"+path); status != want {
				c.Errorf("%s: %d %s", path, status, body)
			}
		}
	})
}

// Records of internal topics are shown as bytes.
func TestSearchShowsTransactionsAndInternalTopics(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 1, nil)
		client := c.Client(kgo.TransactionalID("payer"), kgo.DefaultProduceTopic("events"))
		for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
			c.Must(client.BeginTransaction())
			c.Must(client.ProduceSync(c.Ctx(), kgo.StringRecord(fmt.Sprint("v", i))).FirstErr())
			c.Must(client.EndTransaction(c.Ctx(), end))
		}
		c.Sleep(time.Second)
		findsValues(c, "events?limit=3&isolation=read_uncommitted", "v2", "v1", "v0")
		findsValues(c, "events?limit=2", "v2", "v0")
		findsValues(c, "events?start=oldest&markers=true", "v0", "commit", "abort", "v2", "commit")
		findsValues(c, "events?start=oldest&markers=true&isolation=read_uncommitted", "v0", "commit", "v1", "abort", "v2", "commit")
		if found, _ := messages(c, "__transaction_state?key=payer"); len(found) == 0 || found[0].Key.Format != view.FormatHex || found[0].Key.Note != "" {
			c.Errorf("the coordinator's records: %+v", found)
		}
	})
}

func TestSearchReplayCopiesPreviewedRecordsAtItsRate(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.http.write=true"}, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, nil)
		c.CreateTopic("again", 3, nil)
		c.CreateTopic("narrow", 1, map[string]string{"max.message.bytes": "100"})
		c.CreateTopic("shut", 1, map[string]string{"max.message.bytes": "65"}) // no record fits
		writeNumbered(c, "events", 1000, 0)
		replay := func(document string) (last view.ReplayUpdate) {
			status, body := c.HTTP(1, http.MethodPost, view.PathMessages+"/events/replay?key=k3", document)
			if lines := linesOf[view.ReplayUpdate](c.T, body); status == http.StatusOK {
				return lines[len(lines)-1]
			}
			return view.ReplayUpdate{Error: fmt.Sprint(status, body)}
		}
		preview := replay(`{"to":"again","preview":true}`)
		findsValues(c, "again")
		status, body := c.HTTP(1, http.MethodPost, view.PathMessages+"/events", `{"key":"6b 33","key_encoding":"hex","value":null}`)
		if found, _ := messages(c, "events?limit=1"); status != http.StatusOK || found[0].Key.Text != "k3" || found[0].Value.Format != view.FormatNull {
			c.Fatalf("produce: %d %s, and then %+v", status, body, found)
		}
		began := time.Now()
		done := replay(`{"to":"again","records_per_second":20,"keep_partitions":true,"keep_timestamps":true,"range":"` + preview.Range + `"}`)
		if took := time.Since(began); preview.Records != 100 || done.Records != 100 || done.End != view.EndDone || done.Range != "" || took < 4*time.Second || took > 6*time.Second {
			c.Errorf("after %s: %+v of %+v", took, done, preview)
		}
		findsValues(c, "again?limit=2&partition=0&header=odd", "v993", "v963")
		findsValues(c, "again?start=oldest&limit=3", "v3", "v13", "v23")
		if split := replay(`{"to":"narrow"}`); split.Records != 101 || split.Error != "" {
			c.Errorf("to a topic that takes one record at a time: %+v", split)
		}
		if rejected := replay(`{"to":"shut"}`); rejected.Records > 0 || rejected.Range == "" || !strings.Contains(rejected.Error, "MESSAGE_TOO_LARGE") {
			c.Errorf("to a topic that refuses: %+v", rejected)
		}
		c.CreateTopic("brief", 4, map[string]string{"retention.ms": "1", "retention.bytes": "1"})
		c.CreateTopic("recent", 1, map[string]string{"retention.ms": "1"})
		for document, want := range map[string]string{
			`{"to":"recent","keep_timestamps":true,"preview":true}`: "retention.ms=-1`, or force",
			`{"to":"recent","keep_timestamps":true}`:                "retention.ms=-1`, or force",
			`{"to":"brief"}`:                                        "retention.bytes=-1`, or force",
		} {
			if refused := replay(document); refused.Records > 0 || !strings.Contains(refused.Error, want) {
				c.Errorf("%s: %+v", document, refused)
			}
		}
		_, body = c.HTTP(1, http.MethodPost, view.PathMessages+"/events/replay?key=k3",
			`{"to":"brief","keep_partitions":true,"keep_timestamps":true,"force":true}`)
		for _, want := range []string{"retention.ms=-1", "retention.bytes=-1", "another number of partitions", `"end":"done"`} {
			if strings.Count(body, want) != 1 {
				c.Errorf("a replay into an unsuitable topic does not say %q once: %s", want, body)
			}
		}
		for document, want := range map[string]string{`{"to":"events"}`: "400", `{"to":"x"}`: "404", `{"to":"narrow","keep_partitions":true}`: "409"} {
			if rejected := replay(document); !strings.HasPrefix(rejected.Error, want) {
				c.Errorf("%s: %+v", document, rejected)
			}
		}
	})
}

func TestSearchLiveFollowsAllBrokersAndEndsWithNode(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		c.CreateTopic("events", 3, nil)
		writeNumbered(c, "events", 30, 0)
		answer := browse(c, "", view.PathMessages+"/events?start=live&key=k1&limit=5")
		defer answer.Body.Close()
		writeNumbered(c, "events", 300, 0)
		c.Sleep(2 * time.Second)
		began := time.Now()
		c.Stop(1)
		lines := linesOf[view.MessagesUpdate](c.T, string(testbed.Try(io.ReadAll(answer.Body)).OrFail(c.T)))
		last, rows, newest := lines[len(lines)-1], 0, false
		for _, line := range lines {
			rows += len(line.Messages)
			newest = newest || slices.ContainsFunc(line.Messages, func(m view.Message) bool { return m.Value.Text == "v291" })
		}
		if rows < 5 || !newest || int64(rows)+last.Progress.Skipped != 30 || len(lines) > 9 || !strings.Contains(last.Error, "node is shutting down") || time.Since(began) > 5*time.Second {
			c.Errorf("%d rows in %d lines, and after %s: %+v", rows, len(lines), time.Since(began), last)
		}
	})
}

func TestSearchUsesCallersCurrentPermissions(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.Member(1).Settings = append(c.Member(1).Settings, "firn.http.security.listener=USERS")
		c.Restart(1)
		c.CreateTopic("events", 3, nil)
		writeNumbered(c, "events", 30, 0)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice DESCRIBE TOPIC events"))
		answers := func(user, path string, want int) string {
			c.Helper()
			answer := browse(c, user, view.PathMessages+path)
			defer answer.Body.Close()
			if answer.StatusCode != want {
				c.Errorf("%s for %q: %d", path, user, answer.StatusCode)
			}
			return string(testbed.Try(io.ReadAll(answer.Body)).OrFail(c.T))
		}
		for _, path := range []string{"/events", "/events/download", "/events/0/0", "/events/0/0/value", "/nothing"} {
			answers("", path, http.StatusUnauthorized)
			answers("alice", path, http.StatusForbidden)
		}
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC events"))
		if body := answers("alice", "/events/download", http.StatusOK); strings.Count(body, "\n") != 30 {
			c.Errorf("with the right: %s", body)
		}
		live := browse(c, "alice", view.PathMessages+"/events?start=live")
		defer live.Body.Close()
		c.ChangeACLs(apitest.DeleteACLs("ALLOW alice READ TOPIC events"))
		writeNumbered(c, "events", 30, 0)
		if body := string(testbed.Try(io.ReadAll(live.Body)).OrFail(c.T)); strings.Contains(body, `"messages":[{`) || !strings.Contains(body, "TOPIC_AUTHORIZATION_FAILED") {
			c.Errorf("once it is taken away: %s", body)
		}
	})
}

// An operator has opened the HTTP listener for Prometheus, on a node whose clients log in.
func TestSearchDoesNotBypassAuthentication(t *testing.T) {
	for protocol, want := range map[string]int{"PLAINTEXT": http.StatusOK, "SASL_PLAINTEXT": http.StatusForbidden} {
		testbed.InCluster(t, 1, 1, []string{
			"sasl.enabled.mechanisms=SCRAM-SHA-512", "firn.http.write=false",
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:" + protocol,
		}, func(c *testbed.Cluster) {
			const clients = "PLAINTEXT://n1:9092,USERS://n1:9094"
			c.Member(1).Settings = []string{"advertised.listeners=" + clients, "listeners=" + clients + ",CONTROLLER://n1:9093"}
			c.Begin(1)
			c.CreateTopic("events", 3, nil)
			writeNumbered(c, "events", 1, 0)
			for _, path := range []string{"", "/download", "/0/0", "/0/0/value"} {
				if status, body := c.Get(1, view.PathMessages+"/events"+path); status != want {
					c.Errorf("%s beside %s: %d %s", path, protocol, status, body)
				}
			}
		})
	}
}

func TestSearchEstimatesTopicSize(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("events", 1, nil)
		const count, size = 20_000, 20_000 * 30
		records := make([]*kgo.Record, count)
		for i := range records {
			records[i] = &kgo.Record{Topic: "events", Value: make([]byte, 22)}
		}
		client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(64<<10),
			kgo.ProducerLinger(time.Second))
		testbed.Must(t, client.ProduceSync(c.Ctx(), records...).FirstErr())
		for _, start := range []string{"newest", "oldest"} {
			if _, last := messages(c, "events?start="+start); last.Progress.TotalBytes < size*9/10 ||
				last.Progress.TotalBytes > size*11/10 {
				t.Errorf("from the %s: %+v, want about %d bytes in total", start, last.Progress, size)
			}
		}
	})
}
