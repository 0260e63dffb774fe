package restore_test

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/checkpoint"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/restore"
)

func TestARecoveryTakesTheLargestMarginWhereARestoreDoes(t *testing.T) {
	for name, test := range map[string]struct {
		level   int16
		corrupt bool
		want    int64
	}{
		"an intact bucket":               {feature.Lowest, false, 10 + checkpoint.MinMargin},
		"an unreadable upload":           {feature.Lowest, true, checkpoint.MaxMargin},
		"a checkpoint of an older level": {8, false, 10 + checkpoint.MaxMargin},
	} {
		c := newCluster(t)
		c.image = c.image.WithFeatureLevel(command.Feature, test.level)
		topic := c.topic("events", 1, true)
		c.checkpoint()
		if _, key := c.upload(topic, 0, 0, 10, nil); test.corrupt {
			must(t, c.bucket.Put(t.Context(), key, strings.NewReader("gone bad"), 8, objectstore.PutOptions{}))
		}
		plan := c.plan(restore.Options{})
		plan.SetCeilings()
		found, err := restore.Continue(t.Context(), c.bucket, withoutDeletions{c}, 1, nil, nil)
		must(t, err)
		restored, recovered := plan.Topics[0].Partitions[0].Ceiling, found.Topics[0].Partitions[0].NextCeiling(0)
		if restored != test.want || recovered != test.want {
			t.Errorf("%s: the ceiling is %d after a restore and %d after a recovery, want %d",
				name, restored, recovered, test.want)
		}
	}
}
