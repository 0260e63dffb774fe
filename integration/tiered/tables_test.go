//go:build integration

package tiered

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// firn.export.table and leader change, unreachable bucket, new partitions: the table waits for the bucket, and the next
// leader adds each record once.
//
//suite:race
func TestTablesFollowTheLeaderOfPartitionZero(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, _ []*kgo.Record) {
		c.Configure(4, "t", testbed.ExportedTo("web.t")...)
		c.AwaitRows("web.t", 300)
		if got := c.AwaitTable(4, "t", "current", ""); got.Broker != 1 || got.Rows != 300 || got.LagMs > 3000 ||
			got.Location != "s3://shared/lake/web/t" || c.Exports.BucketReads.Load() == 0 {
			t.Errorf("after %d reads of the bucket: %+v", c.Exports.BucketReads.Load(), got)
		}
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_rows_total{topic="t"} 300`)
		c.ExpectResponse(1, "GET /api/v1/pins", 200, `"pins":[]`)
		c.BreakBucket(new(objectstoretest.Refuse()))
		c.ProduceBatches("t", 0, 300, 100)
		c.AwaitTable(4, "t", "failing", "object store")
		c.Crash(machine.LoseNothing, 1)
		c.BreakBucket(nil)
		c.AwaitRows("web.t", 400)
		c.Begin(1)
		testbed.Must(t, testbed.Try(c.Admin().UpdatePartitions(c.Ctx(), 2, "t")).OrFail(t).Error())
		c.ProduceBatches("t", 1, 0, 20)
		c.AwaitRows("web.t", 420)
		c.Configure(4, "t", "firn.export.mode=upsert")
		c.AwaitTable(4, "t", "failing", "created with firn.export.mode=append: set that value")
		c.Configure(4, "t", "firn.export.table=", "firn.export.mode=append")
		c.ProduceBatches("t", 1, 20, 20)
		c.AwaitRows("web.t", 420)
		c.ExpectResponse(4, "GET /api/v1/topics/t/table", 404)
	})
}

func TestTablesThatFailOrHangDelayNoOther(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		for _, name := range []string{"fails", "hangs"} {
			c.CreateTopic(name, 1, map[string]string{"firn.export.table": "sick." + name, "retention.ms": "60000"})
		}
		c.CreateTopic("t", 1, nil)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.ProduceBatches("t", 0, 0, 20)
		c.Sleep(40 * time.Second)
		if got := c.AwaitTable(1, "t", "current", ""); got.LagMs > 2100 || got.Rows != 20 {
			t.Errorf("%+v", got)
		}
		c.ExpectResponse(1, "GET /api/v1/health", 200, "table of topic fails cannot be updated", "sick/fails is out of order",
			"tables of topics fails and hangs are up to")
		c.ExpectResponse(1, "GET /api/v1/topics/hangs", 200, `"state":"starting"`)
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_failures_total{topic="fails"} 6`, `firn_export_lag_seconds{topic="hangs"} 4`)
	})
}

// firn.export.table and hidden records: the table waits until they are back or due. An undo lists those below the
// table's start.
func TestTablesWaitAtHiddenRecordsAndUndoListsWhatTheySkipped(t *testing.T) {
	testbed.WithHistory(t, nil, func(c *testbed.Cluster, _ []*kgo.Record) {
		testbed.Must(t, c.DeleteBelow(100))
		c.Configure(4, "t", testbed.ExportedTo("web.t")...)
		c.AwaitRows("web.t", 200)
		deleteUnexported := func(from int) {
			c.Configure(4, "t", "firn.export.table=")
			c.ProduceBatches("t", 0, from, 100)
			testbed.Must(t, c.DeleteBelow(int64(from)+40))
			c.Configure(4, "t", testbed.ExportedTo("web.t")...)
			c.AwaitTable(4, "t", "incomplete", "firn undo records t")
			c.AwaitRows("web.t", from-100)
		}
		deleteUnexported(300)
		c.ExpectResponse(4, "GET /api/v1/health", 200, "tables_waiting")
		c.ExpectResponse(4, "POST /api/v1/undo/records/t", 200,
			`"table_gaps":[{"table":"web.t","partition":0,"from":0,"to":100}],"table_unknown":false`)
		c.AwaitRows("web.t", 300)
		deleteUnexported(400)
		c.Sleep(testbed.HiddenFor)
		c.AwaitRows("web.t", 360)
		c.ExpectResponse(4, "GET /api/v1/health", 200, "tables_misfits")
		c.ExpectResponse(4, "GET /api/v1/topics/t/table", 200, `"state":"incomplete"`, "removed 40 offsets")
	})
}

// firn.export.table and recreated topic, undo of a topic: only the topic with the original id continues the table.
func TestTablesStopAtARecreatedTopicAndResumeAfterAnUndo(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		c.AwaitRows("web.t", 300)
		c.DeleteTopic("t")
		c.CreateOn([]int{1}, "t", map[string]string{"firn.export.table": "web.t"})
		c.ProduceBatches("t", 0, 0, 400)
		c.AwaitTable(4, "t", "failing", "an earlier topic named t")
		c.UndoTopic("t", `{"as":"old"}`)
		c.ProduceBatches("old", 0, 300, 20)
		c.AwaitRows("web.t", 320)
		c.AwaitTable(4, "old", "current", "")
		c.AwaitTable(4, "t", "failing", "")
	})
}

func TestTablesOutliveTheirTopicAndTheUpkeepOfTheBucket(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		keys := func(part string) map[string]int64 {
			sizes := map[string]int64{}
			testbed.Must(t, c.Bucket.List(c.Ctx(), "", "", func(object objectstore.ObjectInfo) error {
				if strings.Contains(object.Key, part) {
					sizes[object.Key] = object.Size
				}
				return nil
			}))
			return sizes
		}
		c.AwaitRows("web.t", 300)
		before := keys("lake/")
		c.ExpectResponse(4, "POST /api/v1/verify?depth=data", 200)
		c.Sleep(10 * time.Second)
		c.ExpectResponse(4, "GET /api/v1/verify", 200, `"running":false`, `"findings":[]`)
		c.DeleteTopic("t")
		c.Within(30*time.Minute, "the topic's objects are collected", func() bool { return len(keys("/seg/")) == 0 })
		c.Stop(1, 2, 3, 4)
		c.Wipe(4)
		c.Restore(4, firn.RestoreOptions{})
		c.Begin(4)
		c.Sleep(3 * time.Minute)
		if !maps.Equal(before, keys("lake/")) {
			t.Errorf("the warehouse had %v and has %v", before, keys("lake/"))
		}
		c.ExpectResponse(4, "GET /iceberg/v1/namespaces/web/tables", 200, `"name":"t"`)
	})
}

// firn.export.table and restore: the restored cluster continues the table. The old one checks for a successor before
// each commit.
func TestTablesPassToARestoredCluster(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		c.AwaitRows("web.t", 300)
		c.Stop(1, 2, 3, 4)
		c.Sleep(time.Hour)
		c.Voters = []int{5}
		c.Restore(5, firn.RestoreOptions{})
		c.Voters = []int{4}
		c.Begin(1, 2, 3, 4)
		c.ProduceBatches("t", 0, 300, 100)
		c.AwaitTable(4, "t", "failing", "a superseded cluster exports nothing")
		c.AwaitRows("web.t", 300)
		c.Voters, c.Brokers = []int{5}, []string{testbed.Address(5)}
		c.Begin(5)
		c.ProduceBatches("t", 0, 300, 20)
		c.AwaitRows("web.t", 320)
	})
}

func TestTablesReadFromOtherBrokersOverTLSAndSASL(t *testing.T) {
	testbed.InGuarded(t, "SASL_SSL", "PLAIN", func(g *testbed.Guarded) {
		g.Begin(1, 2, 3)
		g.CreateTopic("t", 3, nil)
		g.ChangeACLs(apitest.CreateACLs("ALLOW * ALL TOPIC t"))
		g.Configure(1, "t", testbed.ExportedTo("web.t")...)
		g.ChangeACLs(apitest.CreateACLs("DENY * READ TOPIC t"))
		for partition := range int32(3) {
			g.ProduceBatches("t", partition, 0, 20)
		}
		g.AwaitRows("web.t", 60)
		if g.LeaderOf("t", 0) == g.LeaderOf("t", 1) {
			t.Error("one broker leads both partitions")
		}
	})
}

func TestTablesAreRejectedWhereTheyCannotWork(t *testing.T) {
	for words, prepare := range map[string]func(*testbed.Cluster){
		"embedded":  func(c *testbed.Cluster) { c.Exports.Off = true },
		"warehouse": func(c *testbed.Cluster) { c.Member(1).Store, c.Member(2).Store = "", "" },
	} {
		testbed.InCluster(t, 1, 2, nil, func(c *testbed.Cluster) {
			prepare(c)
			c.Begin(1, 2)
			c.CreateTopic("t", 1, nil)
			rejectsTable(c, c.Admin(), words, "firn.export.table=web.t")
		})
	}
}

// firn.export.table and ACLs: setting it and loading the table from the catalog require Read on the topic.
func TestTablesRequireReadAndBelongToOneTopic(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		c.Settings = append(c.Settings, "firn.http.security.listener=USERS")
		c.Restart(1)
		c.CreateTopic("t", 1, nil)
		c.CreateTopic("secret", 1, map[string]string{"firn.export.table": "web.s", "firn.export.interval.ms": "1000"})
		c.ProduceBatches("secret", 0, 0, 20)
		c.AwaitRows("web.s", 20)
		alice := kadm.NewClient(c.AliceAt(2))
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice ALTER_CONFIGS TOPIC t", "ALLOW alice CREATE TOPIC new"))
		rejectsTable(c, alice, "requires Read", "firn.export.table=web.t")
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t", "ALLOW alice READ TOPIC new"))
		rejectsTable(c, alice, "belongs to another topic", "firn.export.table=web.s")
		rejectsTable(c, c.Admin(), "belongs to topic secret", "firn.export.table=web.s")
		rejectsTable(c, alice, "firn.export.schema=connect", "firn.export.table=web.t", "firn.export.mode=debezium")
		rejectsTable(c, alice, "deletes requires firn.export.mode", "firn.export.table=web.t", "firn.export.deletes=rewrite")
		both := testbed.Try(c.Admin().CreateTopics(c.Ctx(), 1, 1, map[string]*string{"firn.export.table": new("twin.x")}, "a", "b")).OrFail(t)
		if (both["a"].Err == nil) == (both["b"].Err == nil) {
			t.Errorf("two topics with one table in one request: %v, %v", both["a"].Err, both["b"].Err)
		}

		const namespaces = " /iceberg/v1/namespaces"
		c.ExpectResponse(1, "GET"+namespaces, 401)
		c.HTTPLogin = "alice:of-a-test@"
		c.ExpectResponse(1, "GET"+namespaces, 200, `"namespaces":[]`)
		c.ExpectResponse(1, "GET"+namespaces+"/web/tables", 404, "NoSuchNamespaceException")
		c.Configure(1, "secret", "firn.export.table=")
		c.Configure(1, "t", "firn.export.table=web.s") // naming the table gives no access to it
		c.Sleep(time.Second)
		c.ExpectResponse(1, "GET"+namespaces+"/web/tables/s", 404, "NoSuchTableException")
		c.ExpectResponse(1, "HEAD"+namespaces+"/web/tables/s", 404)
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC secret"))
		c.ExpectResponse(1, "GET"+namespaces, 200, `"namespaces":[["web"]]`)
		c.ExpectResponse(1, "GET"+namespaces+"/web/tables/s", 200, `"metadata-location":"s3://shared/lake/web/s/metadata/v`)
		c.ExpectResponse(1, "HEAD"+namespaces+"/web/tables/s", 204)
		c.ExpectResponse(1, "GET"+namespaces+"/web/tables/..%2Fweb%2Fs", 404, "NoSuchTableException")
		c.ExpectResponse(1, "DELETE"+namespaces+"/web/tables/s", 403, "read-only")
	})
}

// rejectsTable checks that neither a new topic nor topic t can get some settings.
func rejectsTable(c *testbed.Cluster, admin *kadm.Client, words string, settings ...string) {
	c.Helper()
	configs, changes := map[string]*string{}, []kadm.AlterConfig{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs[name], changes = &value, append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	created := testbed.Try(admin.CreateTopics(c.Ctx(), 1, 1, configs, "new")).OrFail(c.T)["new"]
	altered := testbed.Try(admin.AlterTopicConfigs(c.Ctx(), changes, "t")).OrFail(c.T)[0]
	if !strings.Contains(created.ErrMessage, words) || !strings.Contains(altered.ErrMessage, words) {
		c.Errorf("%s: %q and %q, want %q", settings, created.ErrMessage, altered.ErrMessage, words)
	}
}

func TestTablesTakeTheOptionsOfTheCommand(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, nil)
		rejectsTable(c, c.Admin(), "reserved", "firn.export.properties=firn.topic=other")
		c.Configure(1, "t", append(testbed.ExportedTo("web.t"), "firn.export.bytes=binary", "firn.export.partition.by=bucket(2,value)")...)
		c.AwaitTable(1, "t", "current", "")
		c.ProduceBatches("t", 0, 0, 20)
		c.Configure(1, "t", "firn.export.properties=history.expire.max-snapshot-age-ms=604800000")
		c.AwaitRows("web.t", 20)
		table := testbed.Try(testbed.TableIn(c.Bucket, "web.t").Load(c.Ctx())).OrFail(t)
		if table.Schema().Find("key").Type != iceberg.Binary || table.Spec(table.DefaultSpecID).Fields[0].Transform != "bucket[2]" ||
			table.Properties["history.expire.max-snapshot-age-ms"] != "604800000" {
			t.Errorf("%+v", table.Metadata)
		}
	})
}

func TestTablesContinueAlthoughAnotherTopicNamedThemWhileStopped(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, nil)
		c.CreateTopic("other", 1, nil)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.Configure(1, "other", testbed.ExportedTo("web.other")...)
		c.ProduceBatches("t", 0, 0, 20)
		c.AwaitRows("web.t", 20)
		c.Configure(1, "t", "firn.export.table=")
		c.Configure(1, "other", "firn.export.table=web.t", "firn.export.properties=gc.enabled=false")
		c.Configure(1, "t", "firn.export.table=web.t")
		c.ProduceBatches("t", 0, 20, 20)
		c.AwaitRows("web.t", 40)
		c.AwaitTable(1, "other", "failing", "belongs to another topic")
		if table := testbed.Try(testbed.TableIn(c.Bucket, "web.t").Load(c.Ctx())).OrFail(t); table.Properties["gc.enabled"] != "" {
			t.Error("the other topic has set a property")
		}
	})
}

// asEngine is ExpectResponse with an Authorization header and a form.
func asEngine(c *testbed.Cluster, id int, request, authorization, form string, want int, words string) []byte {
	c.Helper()
	from := c.Network.Host(testbed.ClientHost)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return from.Dial(ctx, address) },
	}
	method, path, _ := strings.Cut(request, " ")
	r := testbed.Try(http.NewRequestWithContext(c.Ctx(), method, "http://"+testbed.HostName(id)+":9644"+path, strings.NewReader(form))).OrFail(c.T)
	r.Header = http.Header{"Authorization": {authorization}, "Content-Type": {"application/x-www-form-urlencoded"}}
	response := testbed.Try(transport.RoundTrip(r)).OrFail(c.T)
	defer response.Body.Close()
	body := testbed.Try(io.ReadAll(response.Body)).OrFail(c.T)
	if response.StatusCode != want || !strings.Contains(string(body), words) {
		c.Fatalf("%s %s: %d %s, want %d and %q", request, form, response.StatusCode, body, want, words)
	}
	return body
}

func TestTablesCatalogTokenWorksOnEveryNodeAndOnlyForCatalog(t *testing.T) {
	testbed.UnderACLs(t, func(c *testbed.Cluster) {
		const (
			tokens, load = "POST /iceberg/v1/oauth/tokens", "GET /iceberg/v1/namespaces/web/tables/t"
			login        = "grant_type=client_credentials&client_id=alice&client_secret="
			exchange     = "grant_type=urn:ietf:params:oauth:grant-type:token-exchange"
		)
		c.Settings = append(c.Settings, "firn.http.security.listener=USERS")
		c.Restart(1)
		asEngine(c, 1, tokens, "", login+"wrong", 401, `"invalid_client"`)
		var issued struct {
			Token string `json:"access_token"`
		}
		testbed.Must(t, json.Unmarshal(asEngine(c, 1, tokens, "", login+"of-a-test", 200, "bearer"), &issued))
		bearer := "Bearer " + issued.Token
		c.Restart(2)
		missing := asEngine(c, 2, load, bearer, "", 404, "NoSuchTableException")
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000"})
		c.ProduceBatches("t", 0, 0, 20)
		c.AwaitRows("web.t", 20)
		asEngine(c, 2, load, bearer, "", 404, string(missing))
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice DESCRIBE TOPIC t"))
		asEngine(c, 2, load, bearer, "", 403, "ForbiddenException")
		c.ChangeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t"))
		asEngine(c, 2, load, bearer, "", 200, "metadata-location")
		asEngine(c, 2, load, "", "", 401, "NotAuthorizedException")
		asEngine(c, 2, "GET /api/v1/topics/t", bearer, "", 401, "authentication failed")
		asEngine(c, 2, tokens, bearer, exchange, 400, "unsupported_grant_type")
		asEngine(c, 2, tokens, "Basic YWxpY2U6b2YtYS10ZXN0", exchange, 200, "access_token")
	})
}

func TestTablesWithMisfitsAreIncompleteUntilAccepted(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "1000", "firn.export.schema": "infer"})
		produce := func(value string) {
			testbed.Must(t, c.Client().ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.Sleep(15 * time.Second)
		}
		produce(`{"price":10}`)
		c.AwaitTable(1, "t", "current", "")
		produce(`{"price":"n/a"}`)
		c.Restart(1)
		produce(`{"price":11}`)
		c.AwaitTable(1, "t", "incomplete", "wrong results")
		c.ExpectResponse(1, "GET /api/v1/topics/t/table", 200, `"misfits":1`, `price\": 1 value did not fit`, "firn.export.types=", "firn.export.max.misfits=1")
		c.ExpectResponse(1, "GET /api/v1/health", 200, "tables_misfits")
		c.Configure(1, "t", "firn.export.max.misfits=1")
		produce(`{"price":12}`)
		c.AwaitTable(1, "t", "current", "")
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_misfits{topic="t"} 1`)
		if health := c.ExpectResponse(1, "GET /api/v1/health", 200); strings.Contains(health, "tables_misfits") {
			t.Error(health)
		}
		produce(`{"price":"n/a"}`)
		c.AwaitTable(1, "t", "incomplete", "")
	})
}

func TestTablesWithSecondColumnAreIncompleteUntilChosen(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{
			"firn.export.table": "web.t", "firn.export.interval.ms": "1000", "firn.export.schema": "infer", "firn.export.rewrite.max.bytes": "1",
		})
		for _, value := range []string{`{"price":10}`, `{"price":9.99}`} {
			testbed.Must(t, c.Client().ProduceSync(c.Ctx(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr())
			c.Sleep(15 * time.Second)
		}
		c.Restart(1)
		c.Sleep(15 * time.Second)
		c.AwaitTable(1, "t", "incomplete", "wrong results")
		c.ExpectResponse(1, "GET /api/v1/topics/t/table", 200, "price, price_2", "firn.export.type.changes=add")
		c.ExpectResponse(1, "GET /api/v1/health", 200, "tables_misfits")
		c.ExpectResponse(1, "GET /metrics", 200, `firn_export_misfits{topic="t"} 1`)
		c.Configure(1, "t", "firn.export.type.changes=add")
		c.AwaitTable(1, "t", "current", "")
	})
}

// firn.export.table and retention: a table that retention has overtaken waits until its next record is due, and then
// continues at the log start offset. An undo lists what it skipped.
func TestTablesBehindRetentionWaitOnceAndThenCatchUp(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		c.AwaitRows("web.t", 300)
		c.Configure(4, "t", "firn.export.table=")
		c.ProduceBatches("t", 0, 300, 200)
		for _, start := range []int64{320, 340} { // as retention does, before the last range is due
			testbed.Must(t, c.DeleteBelow(start))
			c.Configure(4, "t", testbed.ExportedTo("web.t")...)
			c.AwaitTable(4, "t", "incomplete", "firn undo records t")
			c.Sleep(testbed.HiddenFor / 2)
		}
		c.AwaitRows("web.t", 460)
		c.Sleep(2 * time.Second)
		c.ExpectResponse(4, "POST /api/v1/undo/records/t", 200, `"table":"web.t","partition":0,"from":320,"to":340`)
	})
}

// firn.export.table and legal hold: the table skips hidden records that are due, and a later undo warns of it.
func TestTablesThatSkippedHeldRecordsAreNamedByAnUndo(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		c.AwaitRows("web.t", 300)
		c.Configure(4, "t", "firn.export.table=")
		c.ProduceBatches("t", 0, 300, 100)
		testbed.Must(t, c.DeleteBelow(340))
		c.Configure(4, "t", append(testbed.ExportedTo("web.t"), "firn.hold=true")...)
		c.Sleep(testbed.HiddenFor)
		c.AwaitRows("web.t", 360)
		c.ExpectResponse(4, "POST /api/v1/undo/records/t", 200, `"table_unknown":true`)
	})
}

func TestTablesRevealNothingToAnotherTopicThatNamesThem(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("secret", 1, map[string]string{"firn.export.table": "web.s"})
		c.AwaitTable(1, "secret", "current", "")
		c.Configure(1, "secret", "firn.export.table=")
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.s"})
		c.Sleep(5 * time.Second)
		if got := c.AwaitTable(1, "t", "failing", "another"); strings.Contains(got.Reason, "secret") || got.Location != "" {
			t.Errorf("%+v", got)
		}
	})
}

func TestTablesCannotBePlacedInTheClustersOwnPrefix(t *testing.T) {
	testbed.InCluster(t, 1, 1, []string{"firn.export.warehouse=" + testbed.SharedStore}, func(c *testbed.Cluster) {
		c.Begin(1)
		c.CreateTopic("t", 1, nil)
		rejectsTable(c, c.Admin(), "cluster id", "firn.export.table="+c.Inspect(1).Image().ClusterID.Hex()+".claim")
	})
}

func TestTablesDoNotSwitchToAnotherRegistry(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ServeRegistry(1)
		c.Begin(1)
		c.RegistersAs(1, "n", 1)
		c.CreateTopic("t", 1, map[string]string{"firn.export.table": "web.t", "firn.export.schema": "registry"})
		c.AwaitTable(1, "t", "current", "")
		c.Member(1).Settings = append(c.Member(1).Settings, "firn.console.schema.registry.url=http://"+testbed.HostName(1)+":8081")
		c.Restart(1)
		c.AwaitTable(1, "t", "failing", "own registry")
	})
}
