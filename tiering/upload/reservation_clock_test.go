package upload

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// twoClocks is the metadata on a node whose elapsed time differs from the controller's.
type twoClocks struct {
	Metadata
	ownMs, controllerMs int64
	deadlines           map[kafka.UUID]int64
}

func (c *twoClocks) ElapsedMs() int64 { return c.ownMs }

func (c *twoClocks) Image() *image.Image {
	return image.Empty().With(func(next *image.Image) { next.ElapsedMs = c.controllerMs })
}

func (c *twoClocks) Propose(_ context.Context, cmd command.Command) (any, error) {
	reserve := command.At(cmd, c.controllerMs).(command.ReserveUploads)
	for _, id := range reserve.UploadIDs {
		c.deadlines[id] = reserve.DeadlineMs
	}
	return image.TierState{}, nil
}

// Garbage collection has already looked for the object of an expired id, so that it would stay in the bucket.
func TestAnExpiredUploadIDIsNotUsedAfterTheClockWasSetBack(t *testing.T) {
	clocks := &twoClocks{ownMs: 90_000, controllerMs: 70_000, deadlines: map[kafka.UUID]int64{}}
	var reserved reservations
	reserved.init(&Task{options: &Options{
		Metadata: clocks, NewUploadID: kafka.NewUUID, Deadline: 2 * time.Second, Reservation: 4 * time.Second,
	}})
	if _, err := reserved.take(t.Context(), Job{}, 0, 2); err != nil {
		t.Fatal(err)
	}
	clocks.ownMs, clocks.controllerMs = 80_000, 80_000
	if id, err := reserved.take(t.Context(), Job{}, 0, 1); err != nil || clocks.deadlines[id] != 84_000 {
		t.Errorf("at 80000 ms the id is reserved until %d ms: %v", clocks.deadlines[id], err)
	}
}

func TestReservationsFollowTheNeed(t *testing.T) {
	clocks := &twoClocks{deadlines: map[kafka.UUID]int64{}}
	var reserved reservations
	reserved.init(&Task{options: &Options{
		Metadata: clocks, NewUploadID: kafka.NewUUID, Deadline: 2 * time.Second, Reservation: 4 * time.Second,
	}})
	for _, step := range []struct {
		name               string
		end, highWatermark int64
		waiting, want      int
	}{
		{"one segment", 10, 10, 1, 1},
		{"the next one", 20, 20, 1, 1},
		{"a backlog", 30, 90, 7, 7},
		{"the rest of that backlog", 90, 100, 6, 0},
		{"records that are newer than the unused ids", 100, 100, 1, 1},
		{"a long backlog", 110, 9000, 900, maxReserved},
	} {
		clear(clocks.deadlines)
		_, err := reserved.take(t.Context(), Job{EndOffset: step.end}, step.highWatermark, step.waiting)
		if err != nil || len(clocks.deadlines) != step.want {
			t.Errorf("%s: reserved %d ids, want %d: %v", step.name, len(clocks.deadlines), step.want, err)
		}
	}
}

// lateResponses is the metadata on a node that learns of its commands only after a network fault.
type lateResponses struct{ *twoClocks }

func (l lateResponses) Propose(ctx context.Context, cmd command.Command) (any, error) {
	defer time.Sleep(15 * time.Second)
	return l.twoClocks.Propose(ctx, cmd)
}

func TestAnUploadIDThatExpiredBeforeItsResponseIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task := &Task{options: &Options{
			Metadata: lateResponses{&twoClocks{deadlines: map[kafka.UUID]int64{}}}, NewUploadID: kafka.NewUUID,
			Deadline: 2 * time.Second, Reservation: 4 * time.Second,
		}}
		task.reserved.init(task)
		_, segmentErr := task.reserved.take(t.Context(), Job{}, 0, 1)
		_, manifestErr := task.reserveRewrite(t.Context(), 0)
		if !errors.Is(segmentErr, errLapsed) || !errors.Is(manifestErr, errLapsed) {
			t.Errorf("got %v for a segment and %v for a manifest object", segmentErr, manifestErr)
		}
	})
}
