package attach

import (
	"context"

	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/metastore/image"
)

// Request names a source cluster and the topics of it that this cluster is to serve as a read replica.
type Request struct {
	URL     string // the URL of the source's object store
	Cluster string // the source's cluster id; may be empty if the store has only one other cluster
	Topics  string // a regular expression for whole topic names; empty matches all
	Prefix  string // prepended to the topics' names in this cluster
}

// Status describes an attached source cluster as the controller sees it. Times are Unix milliseconds, and 0 means
// never.
type Status struct {
	Cluster             string // hexadecimal id of the source when it was attached
	Current             string // id of the followed cluster; differs from Cluster after the source is restored
	URL, Topics, Prefix string

	TopicCount, PartitionCount int
	Bytes                      int64 // total size of the remote segments

	CheckpointAt int64  // when the source wrote the checkpoint that is served; an idle source writes none
	PolledAt     int64  // when this controller last found the attachment up to date
	Error        string // why the last poll failed, or empty
	FailingSince int64
	NewerFormat  bool // true if the last poll failed because the source's checkpoint format is too new for this release
	Skipped      []Skipped
}

// Skipped is a topic of the source that matches the pattern but is not attached.
type Skipped struct {
	Topic    string // its name at the source
	Reason   string
	Conflict bool // true: its name or id cannot be used here; false: it is not tiered at the source
}

// call is the request of rpc.Attachments. An empty call asks for the status of all attachments.
type call struct {
	Attach  *Request
	Ensure  bool    // if true, Attach changes only the URL of an existing attachment
	Detach  *string // the id of the cluster to detach
	Refresh *string // the id of a cluster to poll now, after a read found one of its objects missing
}

const method = rpc.Method[call, []Status](rpc.Attachments)

// Controller sends requests to the controller. metastore.Store implements it.
type Controller interface {
	Image() *image.Image
	Ask(ctx context.Context, kind rpc.Kind, request []byte) ([]byte, error)
}

// Client manages attachments from any node. It checks no permissions. Requests that cannot succeed fail with
// INVALID_REQUEST, and those for which the store is unreachable or has no checkpoint with KAFKA_STORAGE_ERROR.
type Client struct {
	Controller Controller
}

// Attach attaches a cluster and polls it once to create its topics. If that poll fails, Attach still succeeds and the
// controller retries; see Status.Error. For a cluster that is already attached, it updates the URL and the topic
// pattern, and looks for segments that are newer than the checkpoint.
func (c Client) Attach(ctx context.Context, request Request) (Status, error) {
	all, err := c.call(ctx, call{Attach: &request})
	if err != nil || len(all) == 0 {
		return Status{}, err
	}
	return all[0], nil
}

// ensure attaches all topics of the cluster in the store at url, unless that cluster is already attached.
func (c Client) ensure(ctx context.Context, url string) error {
	for _, a := range c.Controller.Image().Attachments() {
		if storeurl.Stored(a.URL) == url {
			return nil
		}
	}
	_, err := c.call(ctx, call{Attach: &Request{URL: url}, Ensure: true})
	return err
}

// Detach removes the topics of an attached cluster. The id may be Status.Cluster or Status.Current.
func (c Client) Detach(ctx context.Context, cluster string) error {
	_, err := c.call(ctx, call{Detach: &cluster})
	return err
}

// Status describes all attachments. It sends no request if there are none.
func (c Client) Status(ctx context.Context) ([]Status, error) {
	if len(c.Controller.Image().Attachments()) == 0 {
		return nil, nil
	}
	return c.call(ctx, call{})
}

func (c Client) call(ctx context.Context, request call) ([]Status, error) {
	data, err := c.Controller.Ask(ctx, rpc.Attachments, method.Encode(request))
	result := method.Decode(rpc.Result[[]byte]{Response: data, Err: err})
	return result.Response, result.Err
}
