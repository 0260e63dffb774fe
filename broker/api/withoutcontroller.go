package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
)

// errNoController is the error for a controller request while there is no controller. It is safe to retry.
var errNoController = fmt.Errorf(
	"nothing was changed: the metadata quorum has no leader; a majority of its voters must be running: %w",
	kafka.NotController)

// errNoResponse is the error for a forwarded request that got no response, but that the controller may have executed.
var errNoResponse = fmt.Errorf(
	"the controller has not responded, so the change may have been applied: check, or retry: %w", kafka.RequestTimedOut)

// withoutController builds the error response for a forwarded request that no controller answered. The whole request
// fails with reason. Its resources are not validated, because this broker's metadata may be stale.
func withoutController(forwarded []byte, reason error) (*wire.Response, error) {
	req, _, err := parseForwarded(forwarded)
	if err != nil {
		return nil, err
	}
	request, err := decode(req, kmsg.RequestForKey(req.Key))
	if err != nil {
		return nil, err
	}
	body := rejection(request, reason)
	if body == nil {
		return nil, fmt.Errorf("%s cannot be served without a controller: %w", kmsg.NameForKey(req.Key), reason)
	}
	return wire.EncodeResponse(req.Version, req.CorrelationID, body), nil
}
