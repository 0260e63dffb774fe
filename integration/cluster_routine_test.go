//go:build integration

package integration

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// busy has a cluster replicate, upload, commit offsets and end transactions. Each call of the result does some of that.
func (c *cluster) busy() (work func()) {
	c.createReplicated("t", 30, "remote.storage.enable=true", "internal.segment.bytes=20000", "local.retention.ms=1")
	consumer := c.client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("t"))
	producer, next := c.client(kgo.TransactionalID("writer")), 0
	return func() {
		c.t.Helper()
		for range 3 {
			must(c.t, producer.BeginTransaction())
			var records []*kgo.Record
			for partition := range int32(30) {
				records = append(records, numbered("t", partition, next, 3, 4000)...)
			}
			c.produce(producer, records...)
			must(c.t, producer.EndTransaction(c.context(), kgo.TryCommit))
			next += 3
		}
		consumer.PollFetches(c.context())
		must(c.t, consumer.CommitUncommittedOffsets(c.context()))
	}
}

func TestACleanRollingRestartLogsNoWarning(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		logs := c.keepLogs()
		c.begin(1, 2, 3)
		work := c.busy()
		work()
		for round, id := range []int{1, 2, 3, 3, 2, 1} {
			work()
			c.stop(id)
			if round < 3 { // else it is back at once
				work()
				c.sleep(15 * time.Second)
			}
			c.begin(id)
			c.inSync("t")
		}
		c.sleep(time.Minute)
		if _, warnings := logs.take(); warnings != nil {
			t.Errorf("%d warnings:\n%s", len(warnings), strings.Join(warnings, ""))
		}
	})
}

func TestANodeWithAnEmptyVolumeRecoversWithoutWarnings(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		logs := c.keepLogs()
		c.begin(1, 2, 3)
		work := c.busy()
		work()
		c.sleep(10 * time.Second)
		for _, end := range []func(id int){func(id int) { c.stop(id) }, func(id int) { c.crash(loseNothing, id) }} {
			work()
			id := c.others(c.controller())[0]
			logs.take()
			end(id)
			c.wipe(id)
			c.begin(id)
			c.inSync("t")
			lines, warnings := logs.take()
			warnings = slices.DeleteFunc(warnings, func(line string) bool { return strings.Contains(line, "fenced broker that is not sending heartbeats") })
			lines = slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, "segment") })
			if text := strings.Join(lines, ""); len(warnings) > 0 || len(lines) > 30 || strings.Contains(text, "unclean") {
				t.Errorf("%d warnings in %d lines:\n%s", len(warnings), len(lines), text)
			}
			c.voting(1, 2, 3)
			c.sleep(6 * time.Minute) // leadership returns to it
		}
	})
}
