package remote

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// Connection sends the requests to one store through the store's limiter, counts them, and tracks the clock skew
// between this machine and the store.
type Connection struct {
	// Limited is the transport for requests to the store.
	Limited http.RoundTripper
	// Direct is the transport underneath Limited. Requests for credentials use it to bypass the limiter.
	Direct http.RoundTripper

	setup objectstore.Setup
	label string
	kind  func(*http.Request) string
	skew  atomic.Int64 // how far the store's clock is ahead, in nanoseconds; precise to a second or two
}

// NewConnection returns a Connection without sending a request. label identifies the bucket in metrics, and kind
// returns a request's metric label, which follows the request types in providers' price lists.
func NewConnection(setup objectstore.Setup, label string, kind func(*http.Request) string) *Connection {
	c := &Connection{Direct: setup.Transport, setup: setup, label: label, kind: kind}
	if c.Direct == nil {
		c.Direct = newTransport(setup.Heavy)
	}
	c.Limited = setup.Limiter.Transport(counted{c})
	return c
}

// Close closes the idle connections, unless the caller has supplied the transport.
func (c *Connection) Close() {
	if c.setup.Transport == nil {
		c.Direct.(*http.Transport).CloseIdleConnections()
	}
}

// Renewed records the result of an attempt to get credentials in the metrics.
func (c *Connection) Renewed(expires time.Time, err error) {
	c.setup.Metrics.Renewed(c.label, expires, err)
}

type counted struct{ *Connection }

// RoundTrip implements http.RoundTripper.
func (c counted) RoundTrip(request *http.Request) (*http.Response, error) {
	c.setup.Metrics.Sent(c.label, c.kind(request))
	c.setup.Heavy.Yield()
	request, stop := followUpload(request)
	response, err := c.Direct.RoundTrip(request)
	stop()
	c.setup.Heavy.Yield()
	if err != nil {
		return nil, err
	}
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		c.skew.Store(int64(time.Until(date)))
	}
	return response, nil
}

// maxQuietSkew is the clock skew above which firn warns. Stores reject signatures at 15 minutes.
const maxQuietSkew = 5 * time.Minute

// NoteSkew reports a clock skew above maxQuietSkew. If rejected is true, meaning that the skew may have caused err, it
// returns err with the skew added. Otherwise it logs a warning. With a smaller skew, it just returns err.
func (c *Connection) NoteSkew(err error, rejected bool, place string) error {
	switch skew := time.Duration(c.skew.Load()); {
	case skew.Abs() <= maxQuietSkew:
	case rejected:
		return fmt.Errorf("%w (%s)", err, describeSkew(skew))
	default:
		c.setup.Logger.Warn("clock skew with the object store: requests are rejected once it reaches 15 minutes; "+
			"synchronize the clocks (NTP)", "bucket", place, "difference", describeSkew(skew))
	}
	return err
}

func describeSkew(skew time.Duration) string {
	skew = skew.Round(time.Second) // the precision of the Date header
	if skew < 0 {
		return fmt.Sprintf("this machine's clock is %s ahead of the store's", -skew)
	}
	return fmt.Sprintf("this machine's clock is %s behind the store's", skew)
}
