package link

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// DefaultTimeout is how long Client.Promote retries if Change.Timeout is 0.
const DefaultTimeout = time.Minute

// Change is a request to promote, pause or resume the topics of a link.
type Change struct {
	Link    string
	Topics  []string      // empty means all topics of the link
	Timeout time.Duration // how long a promotion waits; 0 means DefaultTimeout
	Now     bool          // promote without waiting for the source
	// For Resume: replace the named topics with new copies; without names, the stopped topics and any promoted topics that
	// are resumed.
	CopyAnew bool
	Discard  bool // for Resume: delete the records written in this cluster since the promotion
}

// call is the request type of the rpc.Links method.
type call struct {
	Action string
	Link   image.Link // the link to create
	Change Change
}

const (
	actionStatus  = "status"
	actionCreate  = "create"
	actionPromote = "promote"
	actionPause   = "pause"
	actionResume  = "resume"
	actionDelete  = "delete"
)

type response struct {
	Links     []Status
	Promotion Promotion
	Blockers  []string // why an attempt to promote has not succeeded
	Topics    []string
}

const method = rpc.Method[call, response](rpc.Links)

// Controller sends requests to the controller. metastore.Store implements it.
type Controller interface {
	Image() *image.Image
	Ask(ctx context.Context, kind rpc.Kind, request []byte) ([]byte, error)
}

// Client manages links from any node. It checks no permissions. Its errors carry INVALID_REQUEST for bad input,
// RESOURCE_NOT_FOUND for an unknown link or topic, POLICY_VIOLATION if the state does not allow the request, and
// no code for an unreachable source.
type Client struct {
	Controller Controller
}

// Create creates a link with the name, source addresses and options in link. It returns the link's status after the
// first poll of the source, which creates the topics.
func (c Client) Create(ctx context.Context, link image.Link) (Status, error) {
	result, err := c.call(ctx, call{Action: actionCreate, Link: link})
	if err != nil || len(result.Links) == 0 {
		return Status{}, err
	}
	return result.Links[0], nil
}

// Status describes all links. It sends no request if there are none.
func (c Client) Status(ctx context.Context) ([]Status, error) {
	if len(c.Controller.Image().Links()) == 0 {
		return nil, nil
	}
	result, err := c.call(ctx, call{Action: actionStatus})
	return result.Links, err
}

// maxAttemptPause is the longest wait between two attempts to promote.
const maxAttemptPause = time.Second

// Promote opens linked topics for writes, either all or none of them. Unless the request is rejected outright, it
// retries until the timeout, even across a controller change, and then returns an error that lists what blocked the
// promotion. The last attempt may outlast the timeout.
func (c Client) Promote(ctx context.Context, change Change) (Promotion, error) {
	timeout := cmp.Or(change.Timeout, DefaultTimeout)
	backoff, start := retry.Backoff{Min: maxAttemptPause / 16, Max: maxAttemptPause}, time.Now()
	var decided Promotion
	for {
		result, err := c.call(ctx, call{Action: actionPromote, Change: change})
		switch kafka.CodeOf(err) {
		case kafka.InvalidRequest, kafka.ResourceNotFound, kafka.PolicyViolation, kafka.UnsupportedVersion:
			return decided, err
		}
		if len(decided.Topics) == 0 {
			decided = result.Promotion
		}
		switch {
		case err == nil && len(result.Blockers) == 0:
			return decided, nil
		case time.Since(start) < timeout && retry.Sleep(ctx, backoff.Next()) == nil:
			continue
		case err != nil:
			return decided, fmt.Errorf("the outcome of the promotion is unknown, see `firn link status`: %w", err)
		case len(decided.Topics) > 0:
			return decided, conflict("the topics are promoted, but open only once their transactions are ended: %s",
				listed(result.Blockers))
		}
		return decided, conflict("nothing was promoted within %s: %s", timeout, listed(result.Blockers))
	}
}

// Pause stops copying, and returns the topics that it has paused.
func (c Client) Pause(ctx context.Context, change Change) ([]string, error) {
	result, err := c.call(ctx, call{Action: actionPause, Change: change})
	return result.Topics, err
}

// Resume restarts copying, and returns the topics that it has resumed. A promoted topic is resumed only if change names
// it or all of the link's topics are promoted. A topic that was deleted in this cluster is copied again only if change
// names it.
func (c Client) Resume(ctx context.Context, change Change) ([]string, error) {
	result, err := c.call(ctx, call{Action: actionResume, Change: change})
	return result.Topics, err
}

// Delete removes a link, and returns its topics that were not promoted. They stay read-only until a new link resumes
// copying them, or until Promote is called with Change.Now and the old link's name.
func (c Client) Delete(ctx context.Context, name string) ([]string, error) {
	result, err := c.call(ctx, call{Action: actionDelete, Change: Change{Link: name}})
	return result.Topics, err
}

func (c Client) call(ctx context.Context, request call) (response, error) {
	const attempts = 5 // a change is retried if it conflicts with a concurrent poll of the source
	for attempt := 1; ; attempt++ {
		data, err := c.Controller.Ask(ctx, rpc.Links, method.Encode(request))
		if kafka.CodeOf(err) != kafka.InvalidUpdateVersion || attempt == attempts {
			result := method.Decode(rpc.Result[[]byte]{Response: data, Err: err})
			return result.Response, result.Err
		}
	}
}
