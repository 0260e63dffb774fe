package tiering_test

import (
	"testing"
	"time"
)

func TestAMergeSkipsAPartitionUnderCompactionAndPackingWaitsForIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := startQuiet(t)
		partition, version := keptForEver(), b.tierState().Version
		partition.cleaning = true
		b.merge(partition, 1, nil)
		r := b.repacker(partition, nil)
		must(t, r.Start(testTopic, 0))
		b.sleep(time.Minute)
		if progress := r.Progress(); !progress.Running || progress.Waiting != "the log cleaner is compacting "+events.String() {
			t.Errorf("packing does not wait: %+v", progress)
		}
		if now := b.tierState().Version; now != version {
			t.Errorf("the manifest has changed from version %d to %d", version, now)
		}
	})
}
