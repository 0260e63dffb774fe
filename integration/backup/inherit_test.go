//go:build integration

package backup

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/checkpoint"
)

// pastGrace is enough for the grace period of inheriting, two checkpoints and the upload deadline.
const pastGrace = 8 * time.Minute

func inheriting(interval string) []string {
	return []string{"firn.tier.roll.ms=2000", "firn.tier.gc.grace.ms=180000", "firn.backup.interval.ms=" + interval}
}

// uploaded creates topics with remote segments, and returns the number of objects of each, at any later time.
func uploaded(c *testbed.Cluster, topics ...string) (count func(topic string) int) {
	ids := map[string]string{}
	for _, topic := range topics {
		create(c, topic, 1, "firn.undo.ms=0", "retention.ms=-1")
		write(c, c.Client(), topic, 0, "a b")
		ids[topic] = strings.Split(c.PrefixOf(topic), "/")[1]
	}
	c.Sleep(time.Minute)
	return func(topic string) int {
		return len(slices.DeleteFunc(c.Segments(), func(key string) bool { return !strings.Contains(key, ids[topic]) }))
	}
}

func deleteTopic(c *testbed.Cluster, topic string) {
	testbed.Try(c.Admin().DeleteTopic(c.Ctx(), topic)).OrFail(c.T)
	c.Sleep(70 * time.Second) // a checkpoint has the deletion
}

func predecessors(c *testbed.Cluster) []kafka.UUID {
	return testbed.Try(checkpoint.Read(c.Ctx(), c.Bucket, c.ClusterID())).OrFail(c.T).Inheritance.Predecessors
}

//suite:compat
func TestRestoredClusterCollectsTopicsWhoseDeletionIsFinal(t *testing.T) {
	inCluster(t, 1, inheriting("5000"), func(c *testbed.Cluster) {
		count := uploaded(c, "final", "undoable", "held")
		c.Configure(1, "held", "firn.hold=true")
		deleteTopic(c, "final")
		c.Configure(1, "undoable", "firn.undo.ms=86400000")
		c.Produce(c.Client(), &kgo.Record{Topic: "undoable", Value: []byte("old"), Timestamp: time.Now().Add(-240 * time.Hour)})
		deleteTopic(c, "undoable") // the age of its oldest record decides the undo period
		for range 2 {              // the second restore inherits from a cluster that has collected nothing
			loseAllDisks(c)
			restore(c, firn.RestoreOptions{})
		}
		c.Sleep(150 * time.Second)
		testbed.ExpectEqual(c.T, "objects during the grace period", count("final"), 1)
		c.Sleep(pastGrace)
		testbed.ExpectEqual(c.T, "objects after the grace period", count("final"), 0)
		if status, body := c.HTTP(1, http.MethodPost, view.PathUndoTopic+"/undoable", "{}"); status != http.StatusOK {
			c.Fatalf("undo: %d %s", status, body)
		}
		testbed.ExpectEqual(c.T, "records", committed(c, "undoable", 0)+committed(c, "held", 0), "a b olda b")
		testbed.ExpectEqual(c.T, "predecessors", len(predecessors(c)), 2)

		c.Configure(1, "held", "firn.hold=false")
		c.Configure(1, "undoable", "firn.undo.ms=0")
		deleteTopic(c, "held")
		deleteTopic(c, "undoable")
		c.Sleep(pastGrace)
		testbed.ExpectEqual(c.T, "segments", len(c.Segments()), 0)
		testbed.ExpectEqual(c.T, "predecessors without topics", len(predecessors(c)), 0)
	})
}

func TestRestoreOfNamedTopicsReportsTheFoldersOfDeletedOnes(t *testing.T) {
	inCluster(t, 1, inheriting("0"), func(c *testbed.Cluster) {
		uploaded(c, "final", "kept", "other")
		want := c.PrefixOf("final")
		deleteTopic(c, "final")
		loseAllDisks(c)
		whole := c.Restore(1, firn.RestoreOptions{DryRun: true})
		testbed.ExpectEqual(c.T, "folders that a whole restore leaves", len(whole.OrphanedFolders), 0)
		named := c.Restore(1, firn.RestoreOptions{Topics: []string{"kept"}})
		testbed.ExpectEqual(c.T, "folders that --topic leaves", strings.Join(named.OrphanedFolders, " "), want)
	})
}

// The replaced cluster has deleted a topic that the replacing one uses.
func TestInheritedDeletionSparesThePrefixOfAnotherOwner(t *testing.T) {
	inCluster(t, 1, inheriting("0"), func(c *testbed.Cluster) {
		count, first := uploaded(c, "t"), c.ClusterID()
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{})
		replaced := c.ClusterID()
		deleteTopic(c, "t")
		loseAllDisks(c)
		c.Restore(1, firn.RestoreOptions{Cluster: first, TakeOver: replaced})
		c.Wipe(1)
		restore(c, firn.RestoreOptions{Cluster: replaced})
		c.Sleep(pastGrace)
		testbed.ExpectEqual(c.T, "objects", count("t"), 1)
		testbed.ExpectEqual(c.T, "predecessors", len(predecessors(c)), 0)
	})
}
