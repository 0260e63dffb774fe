//go:build integration

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
)

// busy has a cluster replicate, upload, commit offsets and end transactions. Each call of the result does some of that.
func busy(c *testbed.Cluster) (work func()) {
	createReplicated(c, "t", 30, "remote.storage.enable=true", "internal.segment.bytes=20000", "local.retention.ms=1")
	consumer := c.Client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("t"))
	producer, next := c.Client(kgo.TransactionalID("writer")), 0
	return func() {
		c.Helper()
		for range 3 {
			c.Must(producer.BeginTransaction())
			var records []*kgo.Record
			for partition := range int32(30) {
				records = append(records, testbed.Numbered("t", partition, next, 3, 4000)...)
			}
			c.Produce(producer, records...)
			c.Must(producer.EndTransaction(c.Ctx(), kgo.TryCommit))
			next += 3
		}
		consumer.PollFetches(c.Ctx())
		c.Must(consumer.CommitUncommittedOffsets(c.Ctx()))
	}
}

func TestACleanRollingRestartLogsNoWarning(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		logs := keepLogs(c)
		c.Begin(1, 2, 3)
		work := busy(c)
		work()
		for round, id := range []int{1, 2, 3, 3, 2, 1} {
			work()
			c.Stop(id)
			if round < 3 { // else it is back at once
				work()
				c.Sleep(15 * time.Second)
			}
			c.Begin(id)
			c.AwaitInSync("t")
		}
		c.Sleep(time.Minute)
		if _, warnings := logs.take(); warnings != nil {
			t.Errorf("%d warnings:\n%s", len(warnings), strings.Join(warnings, ""))
		}
	})
}

func TestANodeWithAnEmptyVolumeRecoversWithoutWarnings(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		logs := keepLogs(c)
		c.Begin(1, 2, 3)
		work := busy(c)
		work()
		c.Sleep(10 * time.Second)
		for _, end := range []func(id int){func(id int) { c.Stop(id) }, func(id int) { c.Crash(machine.LoseNothing, id) }} {
			work()
			id := c.Others(c.Controller())[0]
			logs.take()
			end(id)
			c.Wipe(id)
			c.Begin(id)
			c.AwaitInSync("t")
			lines, warnings := logs.take()
			warnings = slices.DeleteFunc(warnings, func(line string) bool { return strings.Contains(line, "fenced broker that is not sending heartbeats") })
			lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, "segment") })
			if text := strings.Join(lines, ""); len(warnings) > 0 || len(lines) > 30 || strings.Contains(text, "unclean") {
				t.Errorf("%d warnings in %d lines:\n%s", len(warnings), len(lines), text)
			}
			c.AwaitVoters(1, 2, 3)
			c.Sleep(6 * time.Minute) // leadership returns to it
		}
	})
}
