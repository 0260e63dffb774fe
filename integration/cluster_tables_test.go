//go:build integration

package integration

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestTablesFollowTheLeaderOfPartitionZero(t *testing.T) {
	withHistory(t, nil, func(c *cluster, _ []*kgo.Record) {
		c.configure(4, "t", exportedTo("web.t")...)
		c.awaitRows("web.t", 300)
		if got := c.awaitTable(4, "t", "current", ""); got.Broker != 1 || got.Rows != 300 || got.LagMs > 3000 ||
			got.Location != "s3://shared/lake/web/t" || c.exports.bucketReads.Load() == 0 {
			t.Errorf("after %d reads of the bucket: %+v", c.exports.bucketReads.Load(), got)
		}
		c.expectResponse(1, "GET /metrics", 200, `firn_export_rows_total{topic="t"} 300`)
		c.expectResponse(1, "GET /api/v1/pins", 200, `"pins":[]`)
		c.breakBucket(new(objectstore.Refuse()))
		c.batches("t", 0, 300, 100)
		c.awaitTable(4, "t", "failing", "object store")
		c.crash(loseNothing, 1)
		c.breakBucket(nil)
		c.awaitRows("web.t", 400)
		c.begin(1)
		must(t, try(c.admin().UpdatePartitions(c.context(), 2, "t")).orFail(t).Error())
		c.batches("t", 1, 0, 20)
		c.awaitRows("web.t", 420)
		c.configure(4, "t", "firn.export.mode=upsert")
		c.awaitTable(4, "t", "failing", "created with firn.export.mode=append: set that value")
		c.configure(4, "t", "firn.export.table=", "firn.export.mode=append")
		c.batches("t", 1, 20, 20)
		c.awaitRows("web.t", 420)
		c.expectResponse(4, "GET /api/v1/topics/t/table", 404)
	})
}

func TestTablesThatFailOrHangDelayNoOther(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.begin(1)
		for _, name := range []string{"fails", "hangs"} {
			c.createTopic(name, 1, map[string]string{"firn.export.table": "sick." + name, "retention.ms": "60000"})
		}
		c.createTopic("t", 1, nil)
		c.configure(1, "t", exportedTo("web.t")...)
		c.batches("t", 0, 0, 20)
		c.sleep(40 * time.Second)
		if got := c.awaitTable(1, "t", "current", ""); got.LagMs > 2100 || got.Rows != 20 {
			t.Errorf("%+v", got)
		}
		c.expectResponse(1, "GET /api/v1/health", 200, "table of topic fails cannot be updated", "sick/fails is out of order",
			"tables of topics fails and hangs are up to")
		c.expectResponse(1, "GET /api/v1/topics/hangs", 200, `"state":"starting"`)
		c.expectResponse(1, "GET /metrics", 200, `firn_export_failures_total{topic="fails"} 6`, `firn_export_lag_seconds{topic="hangs"} 4`)
	})
}

func TestTablesWaitAtHiddenRecordsAndUndoListsWhatTheySkipped(t *testing.T) {
	withHistory(t, nil, func(c *cluster, _ []*kgo.Record) {
		must(t, c.deleteBelow(100))
		c.configure(4, "t", exportedTo("web.t")...)
		c.awaitRows("web.t", 200)
		deleteUnexported := func(from int) {
			c.configure(4, "t", "firn.export.table=")
			c.batches("t", 0, from, 100)
			must(t, c.deleteBelow(int64(from)+40))
			c.configure(4, "t", exportedTo("web.t")...)
			c.awaitTable(4, "t", "waiting", "firn undo records t")
			c.awaitRows("web.t", from-100)
		}
		deleteUnexported(300)
		c.expectResponse(4, "GET /api/v1/health", 200, "tables_waiting")
		c.expectResponse(4, "POST /api/v1/undo/records/t", 200,
			`"table_gaps":[{"table":"web.t","partition":0,"from":0,"to":100}],"table_unknown":false`)
		c.awaitRows("web.t", 300)
		deleteUnexported(400)
		c.sleep(hiddenFor)
		c.awaitRows("web.t", 360)
		c.expectResponse(4, "GET /api/v1/health", 200, "lacks up to 40 records")
	})
}

func TestTablesStopAtARecreatedTopicAndResumeAfterAnUndo(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		c.awaitRows("web.t", 300)
		c.deleteTopic("t")
		c.createOn([]int{1}, "t", map[string]string{"firn.export.table": "web.t"})
		c.batches("t", 0, 0, 400)
		c.awaitTable(4, "t", "failing", "an earlier topic named t")
		c.undoTopic("t", `{"as":"old"}`)
		c.batches("old", 0, 300, 20)
		c.awaitRows("web.t", 320)
		c.awaitTable(4, "old", "current", "")
		c.awaitTable(4, "t", "failing", "")
	})
}

func TestTablesOutliveTheirTopicAndTheUpkeepOfTheBucket(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		keys := func(part string) map[string]int64 {
			sizes := map[string]int64{}
			must(t, c.bucket.List(c.context(), "", "", func(object objectstore.ObjectInfo) error {
				if strings.Contains(object.Key, part) {
					sizes[object.Key] = object.Size
				}
				return nil
			}))
			return sizes
		}
		c.awaitRows("web.t", 300)
		before := keys("lake/")
		c.expectResponse(4, "POST /api/v1/verify?depth=data", 200)
		c.sleep(10 * time.Second)
		c.expectResponse(4, "GET /api/v1/verify", 200, `"running":false`, `"findings":[]`)
		c.deleteTopic("t")
		c.within(30*time.Minute, "the topic's objects are collected", func() bool { return len(keys("/seg/")) == 0 })
		c.stop(1, 2, 3, 4)
		c.wipe(4)
		c.restore(4, firn.RestoreOptions{})
		c.begin(4)
		if c.sleep(3 * time.Minute); !maps.Equal(before, keys("lake/")) {
			t.Errorf("the warehouse had %v and has %v", before, keys("lake/"))
		}
		c.expectResponse(4, "GET /iceberg/v1/namespaces/web/tables", 200, `"name":"t"`)
	})
}

func TestTablesPassToARestoredCluster(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		c.awaitRows("web.t", 300)
		c.stop(1, 2, 3, 4)
		c.sleep(time.Hour)
		c.voters = []int{5}
		c.restore(5, firn.RestoreOptions{})
		c.voters = []int{4}
		c.begin(1, 2, 3, 4)
		c.batches("t", 0, 300, 100)
		c.awaitTable(4, "t", "failing", "a superseded cluster exports nothing")
		c.awaitRows("web.t", 300)
		c.voters, c.brokers = []int{5}, []string{address(5)}
		c.begin(5)
		c.batches("t", 0, 300, 20)
		c.awaitRows("web.t", 320)
	})
}

func TestTablesReadFromOtherBrokersOverTLSAndSASL(t *testing.T) {
	inGuarded(t, "SASL_SSL", "PLAIN", func(g *guarded) {
		g.begin(1, 2, 3)
		g.createTopic("t", 3, nil)
		g.changeACLs(apitest.CreateACLs("ALLOW * ALL TOPIC t"))
		g.configure(1, "t", exportedTo("web.t")...)
		g.changeACLs(apitest.CreateACLs("DENY * READ TOPIC t"))
		for partition := range int32(3) {
			g.batches("t", partition, 0, 20)
		}
		if g.awaitRows("web.t", 60); g.leaderOf("t", 0) == g.leaderOf("t", 1) {
			t.Error("one broker leads both partitions")
		}
	})
}

func TestTablesAreRejectedWhereTheyCannotWork(t *testing.T) {
	for words, prepare := range map[string]func(*cluster){
		"firn.version=4": func(c *cluster) { c.settings = []string{"firn.initial.version=3"} },
		"embedded":       func(c *cluster) { c.exports.off = true },
		"warehouse":      func(c *cluster) { c.member(1).store, c.member(2).store = "", "" },
	} {
		inCluster(t, 1, 2, nil, func(c *cluster) {
			prepare(c)
			c.begin(1, 2)
			c.createTopic("t", 1, nil)
			c.rejectsTable(c.admin(), words, "firn.export.table=web.t")
		})
	}
}

func TestTablesRequireReadAndBelongToOneTopic(t *testing.T) {
	underACLs(t, func(c *cluster) {
		c.settings = append(c.settings, "firn.http.security.listener=USERS")
		c.restart(1)
		c.createTopic("t", 1, nil)
		c.createTopic("secret", 1, map[string]string{"firn.export.table": "web.s", "firn.export.interval.ms": "1000"})
		c.batches("secret", 0, 0, 20)
		c.awaitRows("web.s", 20)
		alice := kadm.NewClient(c.aliceAt(2))
		c.changeACLs(apitest.CreateACLs("ALLOW alice ALTER_CONFIGS TOPIC t", "ALLOW alice CREATE TOPIC new"))
		c.rejectsTable(alice, "requires Read", "firn.export.table=web.t")
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC t", "ALLOW alice READ TOPIC new"))
		c.rejectsTable(alice, "belongs to another topic", "firn.export.table=web.s")
		c.rejectsTable(c.admin(), "belongs to topic secret", "firn.export.table=web.s")
		c.rejectsTable(alice, "firn.export.schema=connect", "firn.export.table=web.t", "firn.export.mode=debezium")
		c.rejectsTable(alice, "deletes requires firn.export.mode", "firn.export.table=web.t", "firn.export.deletes=rewrite")
		both := try(c.admin().CreateTopics(c.context(), 1, 1, map[string]*string{"firn.export.table": new("twin.x")}, "a", "b")).orFail(t)
		if (both["a"].Err == nil) == (both["b"].Err == nil) {
			t.Errorf("two topics with one table in one request: %v, %v", both["a"].Err, both["b"].Err)
		}

		const namespaces = " /iceberg/v1/namespaces"
		c.expectResponse(1, "GET"+namespaces, 401)
		c.httpLogin = "alice:of-a-test@"
		c.expectResponse(1, "GET"+namespaces, 200, `"namespaces":[]`)
		c.expectResponse(1, "GET"+namespaces+"/web/tables", 404, "NoSuchNamespaceException")
		c.configure(1, "secret", "firn.export.table=")
		c.configure(1, "t", "firn.export.table=web.s") // naming the table gives no access to it
		c.sleep(time.Second)
		c.expectResponse(1, "GET"+namespaces+"/web/tables/s", 404, "NoSuchTableException")
		c.expectResponse(1, "HEAD"+namespaces+"/web/tables/s", 404)
		c.changeACLs(apitest.CreateACLs("ALLOW alice READ TOPIC secret"))
		c.expectResponse(1, "GET"+namespaces, 200, `"namespaces":[["web"]]`)
		c.expectResponse(1, "GET"+namespaces+"/web/tables/s", 200, `"metadata-location":"s3://shared/lake/web/s/metadata/v`)
		c.expectResponse(1, "HEAD"+namespaces+"/web/tables/s", 204)
		c.expectResponse(1, "GET"+namespaces+"/web/tables/..%2Fweb%2Fs", 404, "NoSuchTableException")
		c.expectResponse(1, "DELETE"+namespaces+"/web/tables/s", 403, "read-only")
	})
}
