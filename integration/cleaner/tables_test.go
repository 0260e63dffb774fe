//go:build integration

package cleaner

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// exported is a cluster whose compacted topic t has the managed table web.t.
type exported struct {
	*testbed.Cluster
	warehouse *objectstoretest.Faulty
}

// withTable runs a scenario in which t has replicas on the nodes 1 and 2, and its table has the records a=1 and b=1.
// The warehouse has since become unreachable. Node 4 is the controller.
func withTable(t *testing.T, settings []string, body func(exported)) {
	configs := []string{"log.cleaner.backoff.ms=2000", "firn.tier.checkpoint.interval.ms=2000"}
	testbed.InCluster(t, 1, 0, configs, func(cluster *testbed.Cluster) {
		c := exported{cluster, objectstoretest.NewFaulty(cluster.Bucket, nil)}
		c.Voters, c.Brokers, c.Exports.Warehouse = []int{4}, []string{testbed.Address(4)}, c.warehouse
		c.Begin(1, 2, 3, 4)
		topic := map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "5000", "min.insync.replicas": "1"}
		for _, setting := range append(testbed.ExportedTo("web.t"), settings...) {
			name, value, _ := strings.Cut(setting, "=")
			topic[name] = value
		}
		c.CreateOn([]int{1, 2}, "t", topic)
		c.put("a=1 b=1")
		c.AwaitRows("web.t", 2)
		c.warehouse.SetRules(objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
		c.AwaitTable(4, "t", "failing", "")
		body(c)
	})
}

func inEachTier(t *testing.T, settings []string, body func(exported)) {
	for _, tiered := range []string{"remote.storage.enable=true", "remote.storage.enable=false"} {
		t.Run(tiered, func(t *testing.T) { withTable(t, append([]string{tiered}, settings...), body) })
	}
}

func (c exported) put(words string) {
	client := c.Client()
	defer client.Close()
	for word := range strings.FieldsSeq(words) {
		c.Produce(client, testbed.Keyed(word))
	}
}

// compact does what `firn topic compact` does, and leaves time for the passes that remove tombstones.
func (c exported) compact() (status view.PartitionCompaction) {
	c.Helper()
	const path = view.PathCompaction + "/t"
	c.ExpectResponse(4, "POST "+path, http.StatusOK)
	c.Within(2*time.Minute, "the passes end", func() bool {
		status = testbed.GetJSON[view.TopicCompaction](c.Cluster, 4, path).Partitions[0]
		return !status.Waiting
	})
	c.Sleep(30 * time.Second)
	return status
}

// expectLog checks the records that consumers get.
func (c exported) expectLog(want string) {
	c.Helper()
	var words []string
	for _, r := range c.CommittedRecords("t") {
		_, value, _ := strings.Cut(string(r.Value), "=")
		words = append(words, string(r.Key)+"="+value)
	}
	testbed.ExpectEqual(c.T, "the log", strings.Join(words, " "), want)
}

// expectTable ends the outage, and checks the table's rows and the number of offsets that it has missed.
func (c exported) expectTable(rows int, missed int64) {
	c.Helper()
	c.warehouse.SetRules()
	state := "current"
	if missed > 0 {
		state = "incomplete"
	}
	testbed.ExpectEqual(c.T, "misfits", c.AwaitTable(4, "t", state, "").Misfits, missed)
	table := testbed.Try(testbed.TableIn(c.Bucket, "web.t").Load(c.Ctx())).OrFail(c.T)
	written, _ := strconv.Atoi(table.Current().Summary["total-records"])
	deleted, _ := strconv.Atoi(table.Current().Summary["total-position-deletes"])
	testbed.ExpectEqual(c.T, "rows", written-deleted, rows)
	if findings := c.Findings(4); strings.Contains(findings, "tables_delay_compaction") {
		c.Error(findings)
	}
}

func TestTombstonesStayUntilAnUpsertTableHasThem(t *testing.T) {
	inEachTier(t, []string{"firn.export.mode=upsert", "cleanup.policy=compact,delete"}, func(c exported) {
		c.put("a= b=2 b=3")
		c.compact()
		c.expectLog("a= b=3")
		testbed.ExpectWords(c.T, c.Findings(4), "warning tables_delay_compaction", "the table of topic t")
		c.expectTable(1, 0)
		c.Sleep(30 * time.Second)
		c.compact() // the cleaner's own last pass would also wait for the producers' retries to end
		c.expectLog("b=3")
	})
}

func TestAFollowerKeepsTheTombstonesThatATableLacks(t *testing.T) {
	inEachTier(t, []string{"firn.export.mode=upsert"}, func(c exported) {
		c.put("a= b=2 b=3")
		c.compact()
		c.Crash(machine.LoseNothing, 1) // the next leader cannot find out the table's position
		c.Sleep(30 * time.Second)
		c.expectLog("a= b=3")
		c.Begin(1)
		c.expectTable(1, 0)
	})
}

//suite:compat
func TestCompactionWaitsForAnAppendTable(t *testing.T) {
	inEachTier(t, nil, func(c exported) {
		c.put("a= b=2 b=3")
		testbed.ExpectWords(c.T, c.compact().BrokenOff, "table lacks the records from offset 2")
		testbed.ExpectWords(c.T, c.Findings(4), "warning tables_delay_compaction", "the table of topic t")
		c.Crash(machine.LoseNothing, 1)
		c.Sleep(30 * time.Second)
		c.expectLog("a=1 b=1 a= b=2 b=3")
		c.Begin(1)
		c.expectTable(5, 0)
		c.Sleep(30 * time.Second)
		c.expectLog("a= b=3")
		c.compact()
		c.expectLog("b=3")
	})
}

func TestRequestedCompactionWaitsForTheNextExport(t *testing.T) {
	withTable(t, []string{"firn.export.interval.ms=60000"}, func(c exported) {
		c.warehouse.SetRules()
		c.AwaitTable(4, "t", "current", "")
		c.put("b=2 b=3")
		testbed.ExpectEqual(t, "the failure", c.compact().BrokenOff, "")
		c.expectLog("a=1 b=3")
		c.expectTable(4, 0)
	})
}

//suite:compat
func TestAnAppendTableCountsWhatCompactionCouldNotKeep(t *testing.T) {
	for name, endWait := range map[string]func(exported){
		"max.compaction.lag.ms": func(c exported) { c.Configure(4, "t", "max.compaction.lag.ms=10000") },
		"no undo":               func(c exported) { c.Configure(4, "t", "firn.undo.ms=0") },
	} {
		t.Run(name, func(t *testing.T) {
			inEachTier(t, nil, func(c exported) {
				c.put("b=2 b=3 b=4")
				endWait(c)
				c.compact()
				c.expectLog("a=1 b=4")
				c.expectTable(3, 2)
			})
		})
	}
}

func TestCompactionOvertakesAnAppendTableBeforeTheDiskIsFull(t *testing.T) {
	withTable(t, []string{"remote.storage.enable=false"}, func(c exported) {
		c.put("b=2 b=3 b=4")
		c.compact()
		for _, id := range []int{1, 2} {
			c.Member(id).Disks.Files.SetFreeBytes(120_000) // the reserve is 64 KiB
		}
		c.Sleep(10 * time.Second)
		c.expectLog("a=1 b=4")
		for _, id := range []int{1, 2} {
			c.Member(id).Disks.Files.SetFreeBytes(1 << 30)
		}
		c.expectTable(3, 2)
	})
}

func TestAnAppendTableDoesNotMissOffsetsThatNeverHadARow(t *testing.T) {
	for name, test := range map[string]struct {
		leaveOut func(exported)
		rows     int
	}{
		"transactions": {func(c exported) { c.TransactInT("c=1 c=2", "d=1") }, 4},
		"uploaded transactions": {func(c exported) {
			c.TransactInT("c=1 c=2", "d=1")
			c.compact()
		}, 4},
		"an erasure": {func(c exported) {
			c.put("c=1 d=1")
			if status, body := c.HTTP(4, "POST", view.PathErase+"/t?format=offsets", "0:2\n"); status != http.StatusOK {
				c.Fatal(status, body)
			}
			c.Sleep(30 * time.Second)
			c.expectLog("a=1 b=1 d=1")
		}, 4},
		"a restore": {func(c exported) {
			c.Sleep(20 * time.Second)
			c.RestoreOnNode4()
		}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			withTable(t, []string{"remote.storage.enable=true"}, func(c exported) {
				test.leaveOut(c)
				c.put("e=1")
				c.expectTable(test.rows, 0)
			})
		})
	}
}
