package tiering_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// soleReplica stands in for broker/replica, with a local retention that allows whatever a test has dropped.
type soleReplica struct{ *broker }

func (r soleReplica) PrepareEmptyTier(context.Context, kafka.TopicIDPartition) (int64, bool, error) {
	log, err := r.logs.Log(events)
	if err != nil {
		return 0, false, err
	}
	return log.LocalLogStartOffset(), true, nil
}

func (soleReplica) RepairLocalStarts(context.Context, kafka.TopicIDPartition) {}

// The leader may have waited for a manifest since it saw that tiered storage was disabled.
func TestDisablingRemovesNothingOnceTieredStorageIsEnabledAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := startQuiet(t)
		if _, err := b.tier.Hide(t.Context(), eventsID, 0, 1, true); !errors.Is(err, command.ErrTierMoved) {
			t.Errorf("Hide returns %v", err)
		}
	})
}
