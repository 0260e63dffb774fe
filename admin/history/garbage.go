package history

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
)

// garbageVersion is the first byte of an rpc.Garbage request. The second byte is collectNow, collectWithoutCheckpoint,
// or 0 to get only the status. The response is a view.Garbage in JSON. The request goes to the controller, which runs
// the garbage collection.
const garbageVersion = 1

const (
	collectNow = 1
	// Collect expired records and deleted topics without waiting for a checkpoint.
	collectWithoutCheckpoint = 2
)

// A collectWithoutCheckpoint request waits up to roundTimeout for the garbage collection to finish, so that the
// response shows its effect.
const (
	roundTimeout = 3 * time.Second
	roundPoll    = 50 * time.Millisecond
)

// controllerTimeout limits the wait for the controller.
const controllerTimeout = 15 * time.Second

// garbage returns a summary of the objects that await deletion from the bucket. A POST request starts a garbage
// collection first.
func (t *Tier) garbage(r *http.Request, _ *call.Caller) (shown view.Garbage, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), controllerTimeout)
	defer cancel()
	request := []byte{garbageVersion, 0}
	if r.Method == http.MethodPost {
		request[1] = collectNow
		if r.URL.Query().Get("without_checkpoint") == "true" {
			request[1] = collectWithoutCheckpoint
		}
	}
	response, err := t.Nodes.Metadata.Ask(ctx, rpc.Garbage, request)
	if err == nil {
		err = json.Unmarshal(response, &shown)
	}
	if err != nil {
		return shown, call.Reject(http.StatusServiceUnavailable,
			"request the garbage report from the controller: %w", err)
	}
	return shown, nil
}

// ownGarbage handles rpc.Garbage on the active controller.
func (t *Tier) ownGarbage(ctx context.Context, _ kafka.BrokerID, request []byte) ([]byte, error) {
	if len(request) != 2 || request[0] != garbageVersion {
		return nil, fmt.Errorf("unsupported garbage collection request: %w", kafka.UnsupportedVersion)
	}
	switch begun := time.Now(); request[1] {
	case collectNow:
		t.Manager.Collect()
	case collectWithoutCheckpoint:
		before := t.Manager.Collection().At
		t.Manager.CollectWithoutCheckpoint()
		for t.Manager.Collection().At.Equal(before) && time.Since(begun) < roundTimeout {
			if err := retry.Sleep(ctx, roundPoll); err != nil {
				return nil, err
			}
		}
	}
	status := t.Manager.Collection()
	shown := view.Garbage{
		Grace: status.Waits.Grace, Checkpoints: status.Waits.Checkpoints, Pins: status.Waits.Pins, Due: status.Waits.Due,
		At: unixMilli(status.At), WithoutCheckpoint: request[1] == collectWithoutCheckpoint,
	}
	if status.Err != nil {
		shown.Error = status.Err.Error()
	}
	return json.Marshal(shown)
}

func unixMilli(at time.Time) int64 {
	if at.IsZero() {
		return 0
	}
	return at.UnixMilli()
}
