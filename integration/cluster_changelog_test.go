//go:build integration

package integration

import (
	"io"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/tiering/objectstore"
)

// logLines keeps all that nodes log.
type logLines struct {
	all io.Writer

	mu    sync.Mutex // guards the field below
	lines []string
}

// keepLogs must be called before nodes start.
func keepLogs(c *testbed.Cluster) *logLines {
	kept := &logLines{all: c.Logs}
	c.Logs = kept
	return kept
}

// Write takes a line of one of the nodes.
func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	l.lines = append(l.lines, string(line))
	l.mu.Unlock()
	return l.all.Write(line)
}

// take returns the lines since the last call, and those of them that are warnings or errors.
func (l *logLines) take() (all, warnings []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, l.lines = l.lines, nil
	for _, line := range all {
		if !strings.Contains(line, "level=INFO") {
			warnings = append(warnings, line)
		}
	}
	return all, warnings
}

func TestElectionsAndISRChangesAreLoggedInOneLineForManyPartitions(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		logs := keepLogs(c)
		c.Begin(1, 2, 3, 4)
		createReplicated(c, "orders", 40)
		c.CreateOn([]int{4, 2}, "solo", nil)
		c.Sleep(time.Second)
		logs.take()
		c.Restart(4)
		c.AwaitInSync("orders")
		lines, _ := logs.take()
		text := strings.Join(lines, "")
		testbed.ExpectWords(t, text, `msg="elected a new leader"`, "leader=2 previous=4", `msg="ISR shrank"`,
			`removed=4 reason="shutting down" count=31 partitions="orders-[`, `] solo-0"`, `msg="ISR expanded"`, "added=4")
		if count := strings.Count(text, "orders-"); count > 8 {
			t.Errorf("%d lines name the topic", count)
		}
	})
}

func TestAFollowerThatWaitsForTheBucketAdvisesNothingDestructive(t *testing.T) {
	testbed.InCluster(t, 1, 3, []string{"firn.tier.roll.ms=1000"}, func(c *testbed.Cluster) {
		logs := keepLogs(c)
		c.Begin(1, 2, 3)
		c.CreateOn([]int{1, 2, 3}, "t", testbed.Tiered(nil))
		c.ProduceBatches("t", 0, 0, 200)
		c.Sleep(time.Minute)
		c.Stop(2)
		c.Wipe(2)
		segments := objectstore.KeyContains(path.Dir(c.Segments()[0]))
		c.Start(2)
		c.Members[2].Bucket.SetRules(objectstore.Rule{When: segments, Then: objectstore.Refuse()})
		c.Sleep(3 * time.Minute)
		c.Members[2].Bucket.SetRules()
		c.Sleep(time.Minute)
		c.AwaitInSync("t")
		lines, _ := logs.take()
		text := strings.Join(lines, "")
		testbed.ExpectWords(t, text, "failed to read producers and leader epochs from the object store", "partitions=t-0")
		if strings.Contains(text, "level=ERROR") || strings.Contains(text, "delete the records") {
			t.Error("an error is logged, or deleting records is advised")
		}
	})
}
