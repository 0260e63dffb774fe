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
	"github.com/firnlog/firn/internal/rpc"
)

// garbageVersion is the first byte of an rpc.Garbage request; the second is 1 to delete now, or 0. The response is a
// view.Garbage in JSON. The request goes to the controller, which alone deletes objects.
const garbageVersion = 1

// controllerTimeout limits the wait for the controller.
const controllerTimeout = 15 * time.Second

// garbage returns what awaits deletion from the bucket. A POST starts a collection first.
func (t *Tier) garbage(r *http.Request, _ *call.Caller) (shown view.Garbage, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), controllerTimeout)
	defer cancel()
	request := []byte{garbageVersion, 0}
	if r.Method == http.MethodPost {
		request[1] = 1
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

// ownGarbage handles rpc.Garbage while this one is the controller.
func (t *Tier) ownGarbage(_ context.Context, _ kafka.BrokerID, request []byte) ([]byte, error) {
	if len(request) != 2 || request[0] != garbageVersion {
		return nil, fmt.Errorf("unsupported garbage collection request: %w", kafka.UnsupportedVersion)
	}
	if request[1] == 1 {
		t.Manager.Collect()
	}
	status := t.Manager.Collection()
	shown := view.Garbage{
		Grace: status.Waits.Grace, Checkpoints: status.Waits.Checkpoints, Pins: status.Waits.Pins, Due: status.Waits.Due,
		At: unixMilli(status.At),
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
