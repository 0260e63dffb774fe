//go:build integration

package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/firnlog/firn/tiering/checkpoint"
)

// lostCheckpoint deletes the newest checkpoint. The cluster must replace it, and not take the bucket for a wrong one.
func lostCheckpoint(e *episode) {
	if !e.maintain() {
		return
	}
	ctx, cluster := context.Background(), e.newestImage().ClusterID
	lost, err := checkpoint.NewestKey(ctx, e.bucket, cluster)
	e.must("find the newest checkpoint", err)
	if _, calm := e.calmSince(); lost == "" || !calm {
		return
	}
	e.tracef("the bucket loses %s", lost)
	e.faults.checkpointLost.Store(true)
	e.faults.objects.byKey.Store(lost, defect{}) // a verification reports it until the controller has replaced it
	e.must("delete the newest checkpoint", e.bucket.Delete(ctx, lost))
	e.persist("the bucket has a newer checkpoint", func() error {
		time.Sleep(e.session)
		newest, err := checkpoint.NewestKey(ctx, e.bucket, cluster)
		if err == nil && newest <= lost {
			err = errors.New("the newest one is " + newest)
		}
		return err
	})
	e.faults.checkpointLost.Store(false)
}
