//go:build integration

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

func TestTablesLoseErasedRowsThatTheTopicNoLongerHas(t *testing.T) {
	withHistory(t, exportedTo("web.t"), func(c *cluster, _ []*kgo.Record) {
		allowDeletes := func(value string) {
			try(iceberg.EvolveSchema(c.context(), tableIn(c.bucket, "web.t"), nil, map[string]string{"gc.enabled": value})).orFail(t)
		}
		awaitStatus := func(words string) {
			c.within(5*time.Minute, "the erasure's status has "+words, func() bool {
				_, body := c.get(4, view.PathErasures)
				return strings.Contains(body, words)
			})
		}
		c.awaitRows("web.t", 300)
		must(t, c.deleteBelow(100))
		c.expectResponse(4, "POST "+view.PathUndoDrop+"/t", 200)
		c.sleep(time.Minute)
		allowDeletes("false")
		if status, body := c.send(2, "POST", view.PathErase+"/t?format=offsets", "0:7\n0:207\n"); status != 200 {
			t.Fatal(status, body)
		}
		awaitStatus("gc.enabled is false")
		c.expectResponse(4, "GET "+view.PathHealth, 200, "erasures_blocked", "The erasure in topic t cannot finish")
		c.batches("t", 0, 300, 20)
		c.awaitRows("web.t", 320)

		c.configure(4, "t", "firn.hold=true")
		awaitStatus("legal hold")
		allowDeletes("true")
		c.sleep(2 * time.Minute)
		c.awaitRows("web.t", 320)
		c.expectResponse(4, "GET /metrics", 200, "firn_erasures_running 1", "firn_erasures_blocked 1")

		c.configure(4, "t", "firn.hold=false")
		c.crash(loseNothing, 1)
		c.awaitRows("web.t", 318)
		c.begin(1)
		awaitStatus(`"state":"done"`)
		c.expectResponse(4, "GET "+view.PathErasures, 200, `"records":1,`, `"table":"web.t","table_rows":2`)
		c.expectResponse(4, "GET /metrics", 200, "firn_erasures_running 0")
	})
}

func TestTablesReportErasedKeysThatCannotBeDecoded(t *testing.T) {
	inCluster(t, 1, 1, nil, func(c *cluster) {
		c.serveRegistry(1)
		c.begin(1)
		c.registersAs(1, "n", 1)
		c.createTopic("t", 1, map[string]string{
			"remote.storage.enable": "true", "firn.export.table": "web.t", "firn.export.schema": "registry",
		})
		c.awaitTable(1, "t", "current", "")
		const want = "keys without a known schema id: 1"
		for _, path := range []string{view.PathErasureDryRun, view.PathErase} {
			if status, body := c.send(1, "POST", path+"/t?format=hex", "000000006302"); status != 200 || !strings.Contains(body, want) {
				t.Fatal(path, status, body)
			}
		}
		c.within(30*time.Minute, "the receipt counts the key", func() bool {
			_, body := c.get(1, view.PathErasures)
			return strings.Contains(body, want)
		})
	})
}

func TestErasureReachesTheTableOfATopicThatComesBackUnderAnotherName(t *testing.T) {
	whileErasing(t, map[string]string{"firn.export.table": "web.t", "firn.export.interval.ms": "2000"}, func(e *erasing) {
		e.awaitRows("web.t", 400)
		e.holdUp(1, objectstore.KeyContains("/erasing/"), 5*time.Second)
		e.order()
		e.deleteTopic("t")
		e.expectBlocked("can still be brought back")
		e.undoTopic("t", `{"as":"other"}`)
		expectEqual(t, "erased rows", e.expectErased().TableRows, int64(len(e.doomed)))
		e.awaitRows("web.t", len(e.kept))
	}, "firn.tier.upload.deadline.ms=10000")
}
