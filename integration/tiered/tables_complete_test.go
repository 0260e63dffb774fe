//go:build integration

package tiered

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/lake"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/table/export"
)

// completeness checks the table web.t against the times at which clients learnt that their records were committed.
type completeness struct {
	*testbed.Cluster
	sent      int
	committed map[string]time.Time // by value
	files     map[string][]lake.Row
	times     map[time.Time]bool // the values of complete_through that were checked
}

// writer is a transactional producer, with the values of its open transaction.
type writer struct {
	id     string
	client *kgo.Client
	values []string
}

// send writes a new value to partition 0 or 1. Partition 2 stays idle.
func (c *completeness) send(client *kgo.Client) (value string, err error) {
	ctx, cancel := testbed.RequestContext()
	defer cancel()
	c.sent++
	value = fmt.Sprint("v", c.sent)
	record := &kgo.Record{Topic: "t", Partition: c.Random.Int32N(2), Value: []byte(value)}
	return value, client.ProduceSync(ctx, record).FirstErr()
}

// renew ends a writer's transaction and begins the next. After an error, a new client fences the old one.
func (c *completeness) renew(w *writer) {
	if !c.end(w) {
		w.client = c.Client(kgo.TransactionalID(w.id), kgo.TransactionTimeout(2*time.Minute))
		c.Within(2*time.Minute, w.id+" has a producer id", func() bool { return testbed.InitProducerID(w.client) == nil })
	}
	c.Must(w.client.BeginTransaction())
	w.values = nil
	for range 2 {
		value, err := c.send(w.client)
		if err != nil {
			w.client = nil
			return
		}
		w.values = append(w.values, value)
	}
}

func (c *completeness) end(w *writer) (succeeded bool) {
	ctx, cancel := testbed.RequestContext()
	defer cancel()
	commits := c.Random.IntN(4) > 0
	if w.client == nil || w.client.EndTransaction(ctx, kgo.TransactionEndTry(commits)) != nil {
		return false
	}
	if commits {
		for _, value := range w.values {
			c.committed[value] = time.Now()
		}
	}
	return true
}

// check compares the table with the time that the HTTP API reports, and with that of its current snapshot. It returns
// the former.
func (c *completeness) check() time.Time {
	c.Helper()
	var status view.TopicTable
	_, body := c.Get(c.Running()[0], view.PathTopics+"/t/table")
	c.Must(json.Unmarshal([]byte(body), &status))
	reported, _ := time.Parse(time.RFC3339, status.CompleteThrough)
	table := testbed.Try(testbed.TableIn(c.Bucket, "web.t").Load(c.Ctx())).OrFail(c.T)
	values := map[string]bool{}
	for _, file := range testbed.Try(table.Files(c.Ctx(), table.Current())).OrFail(c.T) {
		if c.files[file.Path] == nil {
			key := testbed.Try(table.Storage.Key(file.Path)).OrFail(c.T)
			data := testbed.Try(table.Storage.Read(c.Ctx(), key)).OrFail(c.T)
			c.files[file.Path] = testbed.Try(parquet.Read[lake.Row](bytes.NewReader(data), file.Size)).OrFail(c.T)
		}
		for _, row := range c.files[file.Path] {
			values[row.Value] = true
		}
	}
	for _, through := range []time.Time{reported, export.ThroughOf(table)} {
		for value, at := range c.committed {
			if at.Before(through) && !values[value] {
				c.Fatalf("the table is complete through %v, but lacks %s, which was committed at %v", through, value, at)
			}
		}
		c.times[through] = true
	}
	return reported
}

// disturb kills, restarts or isolates a node, most often the one that exports. It returns the function that ends that.
func (c *completeness) disturb() (heal func()) {
	victim := c.LeaderOf("t", []int32{0, 0, 1}[c.Random.IntN(3)])
	switch c.Random.IntN(4) {
	case 0:
		c.Stop(victim)
	case 1:
		c.Cut(victim)
		return c.Heal
	default:
		c.Crash(machine.LoseNothing, victim)
	}
	return func() { c.Begin(victim) }
}

// firn.export.table and kills, failovers, transactions: one transaction is always open, and complete_through advances
// without ever passing a record that the table lacks.
//
//suite:compat
func TestTablesHaveEveryRecordThatWasCommittedBeforeCompleteThrough(t *testing.T) {
	first, count := testbed.Seeds(t, 2)
	for seed := first; seed < first+count; seed++ {
		testbed.InCluster(t, seed, 3, []string{"transaction.state.log.num.partitions=2"}, func(cluster *testbed.Cluster) {
			c := &completeness{
				Cluster: cluster, committed: map[string]time.Time{}, files: map[string][]lake.Row{}, times: map[time.Time]bool{},
			}
			c.Begin(1, 2, 3)
			testbed.Try(c.Admin().CreateTopic(c.Ctx(), 3, 3, nil, "t")).OrFail(t)
			c.Configure(1, "t", testbed.ExportedTo("web.t")...)
			c.AwaitTable(1, "t", "current", "")
			plain, writers := c.Client(), []*writer{{id: "a"}, {id: "b"}}
			c.Must(testbed.InitProducerID(plain))
			work := func() {
				for step := range 8 {
					c.renew(writers[step%2])
					if value, err := c.send(plain); err == nil {
						c.committed[value] = time.Now()
					}
					for range 3 {
						c.Sleep(time.Duration(100+c.Random.IntN(1500)) * time.Millisecond)
						c.check()
					}
				}
			}
			for range 4 {
				heal := c.disturb()
				work()
				heal()
				work()
				c.AwaitInSync("t")
			}
			if len(c.times) < 20 || len(c.committed) < 100 {
				t.Errorf("only %d times were checked against %d records", len(c.times), len(c.committed))
			}
			for _, w := range writers {
				c.end(w)
			}
			ended := time.Now()
			c.Within(5*time.Minute, "the table is complete", func() bool { return c.check().After(ended) })
		})
	}
}

func TestTablesStandStillAtAnOpenTransactionAndAtADeadLetter(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 2, nil)
		c.Configure(1, "t", append(testbed.ExportedTo("web.t"), "firn.export.schema=infer")...)
		c.Produce(c.Client(), &kgo.Record{Topic: "t", Value: []byte(`{"n":1}`)})
		c.AwaitRows("web.t", 1)
		standsStill := func(state string) view.TopicTable {
			c.Helper()
			c.Sleep(5 * time.Second)
			before := c.AwaitTable(1, "t", state, "")
			c.Sleep(20 * time.Second)
			after := c.AwaitTable(1, "t", state, "")
			if before.CompleteThrough == "" || after.CompleteThrough != before.CompleteThrough {
				t.Errorf("the status was %+v, and is %+v", before, after)
			}
			return after
		}
		producer := c.Client(kgo.TransactionalID("x"), kgo.TransactionTimeout(time.Minute))
		c.Must(producer.BeginTransaction())
		c.Produce(producer, &kgo.Record{Topic: "t", Value: []byte("torn")})
		if held := standsStill("current"); held.LagMs < 25_000 {
			t.Errorf("the lag is %d ms", held.LagMs)
		}
		c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
		standsStill("incomplete")
		c.Restart(1)
		got := standsStill("incomplete")
		if got.Misfits != 1 || got.LagMs > 3000 || !strings.Contains(got.Reason, "`firn topic alter t -c firn.export.max.misfits=1`") {
			t.Errorf("%+v", got)
		}
		accepted := export.FormatTime(time.Now())
		c.Configure(1, "t", "firn.export.max.misfits=1")
		if got := c.AwaitTable(1, "t", "current", ""); got.CompleteThrough < accepted {
			t.Errorf("after %s: %+v", accepted, got)
		}
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_complete_through_timestamp_seconds{topic="t"} 9.4`)
	})
}

func TestTablesReportWhyTheyFailBeforeTheErasureThatWaits(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, _ []*kgo.Record) {
		c.Configure(4, "t", append(testbed.ExportedTo("web.t"), "firn.export.schema=infer", "firn.export.exclude=email")...)
		cause := c.AwaitTable(4, "t", "failing", "").Reason
		if status, body := c.HTTP(4, "POST", view.PathErase+"/t?format=offsets", "0:7\n"); status != 200 {
			t.Fatal(status, body)
		}
		c.Sleep(3 * time.Minute)
		if got := c.AwaitTable(4, "t", "failing", "the erasure waits").Reason; !strings.HasPrefix(got, cause) {
			t.Errorf("the reason was %q, and is %q", cause, got)
		}
	})
}
