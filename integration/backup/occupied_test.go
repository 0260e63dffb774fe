//go:build integration

package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/kafka"
	planning "github.com/firnlog/firn/tiering/restore"
)

func TestBackupAloneKeepsAnEmptyNodeFromCreatingACluster(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.Stop(1)
		c.Wipe(1)
		c.Begin(1) // restore points without records occupy nothing
		lost := c.ClusterID()
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Stop(1)
		c.Wipe(1)
		testbed.ExpectEqual(c.T, "segments", len(c.Segments()), 0)
		c.Start(1)
		process := c.Members[1].Process
		<-process.Started
		if process.Err == nil {
			c.Fatal("the node has created an empty cluster")
		}
		c.Members[1].Process = nil
		testbed.ExpectWords(c.T, process.Err.Error(), "firn restore --cluster "+lost.Hex())
		expectExact(c, restore(c, firn.RestoreOptions{Cluster: lost}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a")
	})
}

func TestCheckpointAloneKeepsAnEmptyNodeFromCreatingACluster(t *testing.T) {
	inCluster(t, 1, []string{intervalSetting + "=0"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		for range 2 { // the second cluster has inherited the topic, without segments
			client := c.Client()
			write(c, client, "t", 0, "a")
			client.Close()
			c.Sleep(70 * time.Second) // the next checkpoint has the high watermark
			c.Stop(1)
			c.Wipe(1)
			testbed.ExpectEqual(c.T, "objects with records", len(c.Segments())+len(objects(c, "")), 0)
			c.Start(1)
			process := c.Members[1].Process
			<-process.Started
			if process.Err == nil {
				c.Fatal("the node has created an empty cluster")
			}
			c.Members[1].Process = nil
			testbed.ExpectWords(c.T, process.Err.Error(), "firn restore")
			testbed.ExpectEqual(c.T, "lost ranges", len(restore(c, firn.RestoreOptions{}).Topics[0].Partitions[0].Lost), 1)
		}
	})
}

func TestFirstTieredRecordOccupiesThePrefixWithinSeconds(t *testing.T) {
	onOneAndThree(t, []string{intervalSetting + "=0"}, func(c *testbed.Cluster) {
		create(c, "t", 1)
		c.Sleep(10 * time.Second)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(6 * time.Second) // leaders sample their high watermarks every five seconds
		occupants := testbed.Try(planning.Occupants(c.Ctx(), c.Bucket, []kafka.UUID{c.ClusterID()})).OrFail(c.T)
		testbed.ExpectEqual(c.T, "occupants", len(occupants), 1)

		before := metric(c, "firn_tier_checkpoints_total")
		create(c, "u", 1)
		write(c, c.Client(), "u", 0, "a")
		write(c, c.Client(), "t", 0, "b")
		c.Sleep(6 * time.Second)
		testbed.ExpectEqual(c.T, "checkpoints for later records", metric(c, "firn_tier_checkpoints_total")-before, 0)
	})
}

func TestTakeOverIsRejectedOnceTheSuccessorHasRecordsInItsBackup(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		first := c.ClusterID()
		create(c, "t", 1)
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{})
		idle := c.ClusterID()
		c.Sleep(2 * aPoint)
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{Cluster: first, TakeOver: idle})

		used, segments := c.ClusterID(), len(c.Segments())
		write(c, c.Client(), "t", 0, "b")
		c.Sleep(aPoint)
		loseAllDisks(c)
		testbed.ExpectEqual(c.T, "segments", len(c.Segments()), segments)
		c.RejectsRestore(1, firn.RestoreOptions{Cluster: first, TakeOver: used}, "would lose the records")
		expectExact(c, restore(c, firn.RestoreOptions{Cluster: used}))
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0), "a b")
	})
}

func TestTakeBackIsRejectedOnceTheSuccessorHasABackup(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		first := c.ClusterID()
		create(c, "t", 1)
		c.Sleep(aPoint)
		loseAllDisks(c)
		restore(c, firn.RestoreOptions{})
		write(c, c.Client(), "t", 0, "a")
		c.Sleep(aPoint)
		c.Must(c.Bucket.Delete(c.Ctx(), c.ClusterID().Hex()+"/owner/outcome"))
		testbed.ExpectWords(c.T, fmt.Sprint(takeBack(c, first)), "has started")
	})
}
