//go:build integration

package erasure

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// Erasure of a table and retention, legal hold, leader crash: rows that the topic no longer has are removed too, a hold
// pauses that, and the next leader continues.
func TestTablesLoseErasedRowsThatTheTopicNoLongerHas(t *testing.T) {
	testbed.WithHistory(t, testbed.ExportedTo("web.t"), func(c *testbed.Cluster, _ []*kgo.Record) {
		allowDeletes := func(value string) {
			testbed.Try(iceberg.EvolveSchema(c.Ctx(), testbed.TableIn(c.Bucket, "web.t"), nil, map[string]string{"gc.enabled": value})).OrFail(t)
		}
		awaitStatus := func(words string) {
			c.Within(5*time.Minute, "the erasure's status has "+words, func() bool {
				_, body := c.Get(4, view.PathErasures)
				return strings.Contains(body, words)
			})
		}
		c.AwaitRows("web.t", 300)
		testbed.Must(t, c.DeleteBelow(100))
		c.ExpectResponse(4, "POST "+view.PathUndoDrop+"/t", 200)
		c.Sleep(time.Minute)
		allowDeletes("false")
		if status, body := c.HTTP(2, "POST", view.PathErase+"/t?format=offsets", "0:7\n0:207\n"); status != 200 {
			t.Fatal(status, body)
		}
		awaitStatus("gc.enabled is false")
		c.ExpectResponse(4, "GET "+view.PathHealth, 200, "erasures_blocked", "The erasure in topic t cannot finish")
		c.ProduceBatches("t", 0, 300, 20)
		c.AwaitRows("web.t", 320)

		c.Configure(4, "t", "firn.hold=true")
		awaitStatus("legal hold")
		allowDeletes("true")
		c.Sleep(2 * time.Minute)
		c.AwaitRows("web.t", 320)
		c.ExpectResponse(4, "GET /metrics", 200, "firn_erasures_running 1", "firn_erasures_blocked 1")

		c.Configure(4, "t", "firn.hold=false")
		c.Crash(machine.LoseNothing, 1)
		c.AwaitRows("web.t", 318)
		c.Begin(1)
		awaitStatus(`"state":"done"`)
		c.ExpectResponse(4, "GET "+view.PathErasures, 200, `"records":1,`, `"table":"web.t","table_rows":2`)
		c.ExpectResponse(4, "GET /metrics", 200, "firn_erasures_running 0")
	})
}

func TestTablesReportErasedKeysThatCannotBeDecoded(t *testing.T) {
	testbed.InCluster(t, 1, 1, nil, func(c *testbed.Cluster) {
		c.ServeRegistry(1)
		c.Begin(1)
		c.RegistersAs(1, "n", 1)
		c.CreateTopic("t", 1, map[string]string{
			"remote.storage.enable": "true", "firn.export.table": "web.t", "firn.export.schema": "registry",
		})
		c.AwaitTable(1, "t", "current", "")
		const want = "keys without a known schema id: 1"
		for _, path := range []string{view.PathErasureDryRun, view.PathErase} {
			if status, body := c.HTTP(1, "POST", path+"/t?format=hex", "000000006302"); status != 200 || !strings.Contains(body, want) {
				t.Fatal(path, status, body)
			}
		}
		c.Within(30*time.Minute, "the receipt counts the key", func() bool {
			_, body := c.Get(1, view.PathErasures)
			return strings.Contains(body, want)
		})
	})
}

func TestErasureReachesTheTableOfATopicThatComesBackUnderAnotherName(t *testing.T) {
	whileErasing(t, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "2000"}, func(e *erasing) {
		e.AwaitRows("web.t", 400)
		e.HoldUp(1, objectstoretest.KeyContains("/erasing/"), 5*time.Second)
		e.order()
		e.DeleteTopic("t")
		e.expectBlocked("can still be brought back")
		e.UndoTopic("t", `{"as":"other"}`)
		testbed.ExpectEqual(t, "erased rows", e.expectErased().TableRows, int64(len(e.doomed)))
		e.AwaitRows("web.t", len(e.kept))
	}, "firn.tier.upload.deadline.ms=10000")
}

// withTable runs a node whose topic t has 20 records in the table web.t.
func withTable(t *testing.T, body func(*testbed.Cluster, *testbed.LogLines), settings ...string) {
	settings = append(settings, "firn.tier.gc.grace.ms=10000", "firn.tier.upload.deadline.ms=10000")
	testbed.InCluster(t, 1, 1, settings, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
		c.Begin(1)
		c.CreateTopic("t", 1, map[string]string{"remote.storage.enable": "true"})
		c.ProduceBatches("t", 0, 0, 20)
		c.Configure(1, "t", testbed.ExportedTo("web.t")...)
		c.AwaitRows("web.t", 20)
		body(c, logs)
	})
}

func eraseOneRecord(c *testbed.Cluster) {
	c.Helper()
	if status, body := c.HTTP(1, "POST", view.PathErase+"/t?format=offsets", "0:7\n"); status != 200 {
		c.Fatal(status, body)
	}
}

// awaitErasure waits until the erasure's status has some words. It fails if the erasure is done without them.
func awaitErasure(c *testbed.Cluster, words string) {
	c.Helper()
	c.Within(10*time.Minute, "the erasure's status has "+words, func() bool {
		_, body := c.Get(1, view.PathErasures)
		return strings.Contains(body, words) || strings.Contains(body, `"state":"done"`)
	})
	c.ExpectResponse(1, "GET "+view.PathErasures, 200, words)
}

func TestTablesThatTheCatalogDoesNotFindHoldUpAnErasure(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		c.Exports.NotFound.Store(true)
		eraseOneRecord(c)
		awaitErasure(c, "the table was not found")
		c.Exports.NotFound.Store(false)
		awaitErasure(c, `"table":"web.t","table_rows":1`)
		c.AwaitRows("web.t", 19)
	})
}

func TestTablesThatAreNamedDuringAnErasureLetItFinish(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		c.Configure(1, "t", "firn.export.table=sick.fails")
		eraseOneRecord(c)
		awaitErasure(c, "out of order")
		c.Configure(1, "t", "firn.export.table=web.new")
		awaitErasure(c, `"state":"done"`)
		c.AwaitRows("web.new", 19)
	})
}

func TestTablesWithSeveralRowsAtAnOffsetAreNotedForAnErasureByOffset(t *testing.T) {
	withTable(t, func(c *testbed.Cluster, _ *testbed.LogLines) {
		const note = "All rows at the given offsets are removed"
		notes := func(path, format string) bool {
			status, body := c.HTTP(1, "POST", path+"/t?format="+format, "0:7\n")
			testbed.ExpectEqual(t, body, status, 200)
			return strings.Contains(body, note)
		}
		const allRows = "offsets&all_rows=true"
		testbed.ExpectEqual(t, "noted at first", notes(view.PathErasureDryRun, allRows), false)
		// --continue-after sets this property, and so does an export after the log has lost records.
		lost := map[string]string{"firn.lost-end": "0:10"}
		testbed.Try(iceberg.EvolveSchema(c.Ctx(), testbed.TableIn(c.Bucket, "web.t"), nil, lost)).OrFail(t)
		c.Sleep(10 * time.Second)
		testbed.ExpectEqual(t, "noted for keys", notes(view.PathErasureDryRun, "text"), false)
		testbed.ExpectEqual(t, "noted for one row", notes(view.PathErasureDryRun, "offsets"), false)
		testbed.ExpectEqual(t, "noted in a dry run", notes(view.PathErasureDryRun, allRows), true)
		testbed.ExpectEqual(t, "noted in an order", notes(view.PathErase, allRows), true)
	})
}
