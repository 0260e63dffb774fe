//go:build integration

package replication

import (
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestLoggingGroupsElectionsAndISRChangesInOneLine(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
		c.Begin(1, 2, 3, 4)
		c.CreateReplicated("orders", 40)
		c.CreateOn([]int{4, 2}, "solo", nil)
		c.Sleep(time.Second)
		logs.Take()
		c.Restart(4)
		c.AwaitInSync("orders")
		lines, _ := logs.Take()
		text := strings.Join(lines, "")
		testbed.ExpectWords(t, text, `msg="elected a new leader"`, "leader=2 previous=4", `msg="ISR shrank"`,
			`removed=4 reason="shutting down" count=31 partitions="orders-[`, `] solo-0"`, `msg="ISR expanded"`, "added=4")
		if count := strings.Count(text, "orders-"); count > 8 {
			t.Errorf("%d lines name the topic", count)
		}
	})
}

func TestLoggingAdvisesNothingDestructiveWhileFollowerAwaitsBucket(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=1000"}, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 200)
		c.Sleep(time.Minute)
		c.Stop(2)
		c.Wipe(2)
		segments := objectstoretest.KeyContains(path.Dir(c.Segments()[0]))
		c.Start(2)
		c.Members[2].Bucket.SetRules(objectstoretest.Rule{When: segments, Then: objectstoretest.Refuse()})
		c.Sleep(3 * time.Minute)
		c.Members[2].Bucket.SetRules()
		c.Sleep(time.Minute)
		c.AwaitInSync("t")
		lines, _ := logs.Take()
		text := strings.Join(lines, "")
		testbed.ExpectWords(t, text, "failed to read producers and leader epochs from the object store", "partitions=t-0")
		if strings.Contains(text, "level=ERROR") || strings.Contains(text, "delete the records") {
			t.Error("an error is logged, or deleting records is advised")
		}
	})
}

// warnings keeps what nodes log that an operator should look at, or that is not true.
type warnings struct {
	all io.Writer

	mu   sync.Mutex // guards the field below
	text strings.Builder
}

// Write takes a line of one of the nodes.
func (w *warnings) Write(line []byte) (int, error) {
	if text := string(line); !strings.Contains(text, "level=INFO") || strings.Contains(text, "found no clean shutdown marker") {
		w.mu.Lock()
		w.text.Write(line)
		w.mu.Unlock()
	}
	return w.all.Write(line)
}

// take gives what has come since it was asked last.
func (w *warnings) take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.text.Reset()
	return w.text.String()
}

// expect checks that something has been warned of.
func (w *warnings) expect(t *testing.T, words ...string) {
	t.Helper()
	text := w.take()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("nobody has warned: %s", word)
		}
	}
}

// What happens each time that nodes start and join is no warning.
func TestLoggingHasNoWarningsWhenNodesStopAndStart(t *testing.T) {
	testbed.InCluster(t, 9, 3, nil, func(c *testbed.Cluster) {
		heard := &warnings{all: c.Logs}
		c.Logs = heard
		for _, step := range []struct {
			name string
			do   func()
		}{
			{"three nodes begin a cluster", func() { c.Begin(1, 2, 3); c.Create(1, "events") }},
			{"a broker joins", func() { c.Begin(4) }},
			{"a node restarts", func() { c.Restart(c.Others(c.Controller())[0]) }},
		} {
			step.do()
			c.Sleep(10 * time.Second)
			if text := heard.take(); text != "" {
				t.Errorf("%s:\n%s", step.name, text)
			}
		}
	})
}

// busy has a cluster replicate, upload, commit offsets and end transactions. Each call of the result does some of that.
func busy(c *testbed.Cluster) (work func()) {
	c.CreateReplicated("t", 30, "remote.storage.enable=true", "internal.segment.bytes=20000", "local.retention.ms=1")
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
		// The client gives up if it asks a stopped broker for the coordinator several times in a row.
		c.Within(10*time.Second, "the consumer reaches a running broker", func() bool {
			err := consumer.CommitUncommittedOffsets(c.Ctx())
			if err != nil && strings.Contains(err.Error(), "unable to dial") {
				return false
			}
			c.Must(err)
			return true
		})
	}
}

//suite:compat
func TestLoggingHasNoWarningsInRollingRestart(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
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
		if _, warnings := logs.Take(); warnings != nil {
			t.Errorf("%d warnings:\n%s", len(warnings), strings.Join(warnings, ""))
		}
	})
}

//suite:compat
func TestLoggingHasNoWarningsWhenEmptyVolumeRecovers(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		logs := c.KeepLogs()
		c.Begin(1, 2, 3)
		work := busy(c)
		work()
		c.Sleep(10 * time.Second)
		for _, end := range []func(id int){func(id int) { c.Stop(id) }, func(id int) { c.Crash(machine.LoseNothing, id) }} {
			work()
			id := c.Others(c.Controller())[0]
			logs.Take()
			end(id)
			c.Wipe(id)
			c.Begin(id)
			c.AwaitInSync("t")
			lines, warnings := logs.Take()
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
