//go:build integration

package restore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/machine"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/objectstore"
	plan "github.com/firnlog/firn/tiering/restore"
)

// loseTopicInColumns raises node 1 to level 12, uploads topic t in columns, and loses the node. recorded is the level
// that its last checkpoint must have.
func loseTopicInColumns(c *testbed.Cluster, recorded int16) (sent []*kgo.Record, options firn.RestoreOptions) {
	c.Brokers = []string{testbed.Address(1)}
	c.BeginAt(feature.Lowest, 1)
	c.CreateOn([]int{1}, "t", testbed.Tiered(map[string]string{"internal.segment.bytes": "1000000"}))
	c.ProduceBatches("t", 0, 0, 1)
	c.Sleep(20 * time.Second)
	c.RaiseLevel(feature.Columns)
	for i := range 2000 {
		sent = append(sent, &kgo.Record{Topic: "t", Value: fmt.Appendf(nil, `{"seat":%d,"flight":"LH%d"}`, i, i%7)})
	}
	c.Produce(c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), sent...)
	c.Sleep(20 * time.Second)
	lost := c.ClusterID()
	c.Crash(machine.LoseAllUnsynced, 1)
	c.Wipe(1)
	planned := testbed.Try(plan.MakePlan(c.Ctx(), plan.Options{Bucket: c.Bucket})).OrFail(c.T)
	testbed.ExpectEqual(c.T, "the checkpoint's level", planned.Checkpoint.FeatureLevel, recorded)
	c.Members[1].Settings = append(c.Members[1].Settings, beside(lost))
	return sent, firn.RestoreOptions{Cluster: lost, Topics: []string{"t"}}
}

// A node at level 11 may go back to 0.7, which cannot read columns.
func TestRestoreGivesNoObjectsInColumnsToANodeAtLevel11(t *testing.T) {
	for name, test := range map[string]struct {
		interval string
		recorded int16
	}{
		"raised before the last checkpoint": {"2000", feature.Columns},
		"raised after the last checkpoint":  {"600000", feature.Lowest},
	} {
		settings := []string{ // the backup would ask for a checkpoint as soon as the level is raised
			"firn.tier.roll.ms=2000", "firn.backup.interval.ms=0", "firn.tier.checkpoint.interval.ms=" + test.interval,
		}
		t.Run(name+", existing node", func(t *testing.T) {
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				sent, options := loseTopicInColumns(c, test.recorded)
				c.BeginAt(feature.Lowest, 1)
				c.Stop(1)
				objects := func() (keys []string) {
					testbed.Must(c.T, c.Bucket.List(c.Ctx(), "", "", func(info objectstore.ObjectInfo) error {
						keys = append(keys, info.Key)
						return nil
					}))
					return keys
				}
				before := objects()
				c.RejectsRestore(1, options, "run `"+command.RaiseCommand(feature.Columns)+"`")
				testbed.ExpectEqual(c.T, "the bucket is unchanged", slices.Equal(objects(), before), true)
				c.Begin(1)
				if _, added := c.Inspect(1).Image().Topic("t"); added {
					c.Fatal("the node has the topic")
				}
				c.RaiseLevel(feature.Columns)
				c.Stop(1)
				c.Restore(1, options)
				c.Begin(1)
				testbed.ExpectEqual(c.T, "all records are back", c.OffsetAt("t", 0, testbed.Latest) > int64(len(sent)), true)
			})
		})
		t.Run(name+", new directories", func(t *testing.T) {
			testbed.InCluster(t, 1, 0, settings, func(c *testbed.Cluster) {
				_, options := loseTopicInColumns(c, test.recorded)
				c.Restore(1, options)
				c.Begin(1)
				testbed.ExpectEqual(c.T, "the level", c.Level(1), feature.Columns)
			})
		})
	}
}
