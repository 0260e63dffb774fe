package messages

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/heavy"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/security/access"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/manifest"
)

// Options configure the routes.
type Options struct {
	Image     func() *image.Image
	Heavy     *heavy.Budget
	Manifests *manifest.Manifests
	Registry  *schema.Registry // an external schema registry, or nil
	// OwnRegistry returns the built-in schema registry for a topic (nil if there is none), and a function that reports
	// whether the caller may read a subject. It is used if Registry is nil, and for attached topics that come with their
	// source's schemas. The field may be nil.
	OwnRegistry func(c *call.Caller, topic string) (_ *schema.Registry, sees func(subject string) bool)
	// BytesPerSecond limits the combined read rate of one user's searches. 0 means no limit.
	BytesPerSecond int64
	// Withheld makes all routes reject their requests, because they would bypass authentication. It is set if a Kafka
	// listener requires authentication, while the HTTP listener gives remote callers read-only access without it.
	Withheld bool
}

// requestTimeout limits each Kafka request that the routes send. It allows for a timestamp lookup in the bucket, and
// for replicating a produced record.
const requestTimeout = 30 * time.Second

type service struct {
	Options
	readers readers

	watchStop sync.Once
	stopping  chan struct{} // closed when the listener starts to shut down
}

// Routes returns the routes that read and write records.
func Routes(options Options) []call.Route {
	s := &service{Options: options, stopping: make(chan struct{})}
	const topic = view.PathMessages + "/{topic}"
	return []call.Route{
		{
			Pattern: "GET " + topic, Handler: s.search,
			Needs:       "Read on the topic",
			Description: "Runs a [search](#searching-messages), and streams lines of [MessagesUpdate].",
		},
		{
			Pattern: "GET " + topic + "/download", Handler: s.download,
			Needs: "Read on the topic",
			Description: "Streams all matches of a search, partition by partition, in the format of `firn consume -f json`, " +
				"or as `as`, `fields` and `content` select. It has no size or time limit. On a failure the connection is " +
				"aborted, and notes from the start are in `Firn-Note` headers. With `summary=true`, a [DownloadSummary] has both.",
		},
		{
			Pattern: "GET " + topic + "/histogram", Handler: s.histogram,
			Needs: "Read on the topic",
			Description: "Counts all matches of a search by timestamp, and streams lines of [HistogramUpdate]. If the only " +
				"filter is a time window, more than 100,000 offsets are estimated instead.",
		},
		{
			Pattern: "GET " + topic + "/{partition}/{offset}", Handler: call.JSON(s.message),
			Needs:       "Read on the topic",
			Description: "Returns one [Message] in the given [`format`](#message-formats). It takes a search's `isolation`.",
		},
		{
			Pattern: "GET " + topic + "/{partition}/{offset}/{field}", Handler: s.field,
			Needs:       "Read on the topic",
			Description: "Returns the stored bytes of the field `key` or `value`. It takes a search's `isolation`.",
		},
		{
			Pattern: "POST " + topic, Handler: call.JSON(s.produce),
			Needs: "Write on the topic",
			Description: "Produces a [NewMessage] of at most 4 MiB with `acks=all`, and returns [Produced]. It is not " +
				"idempotent: a broken connection between brokers can duplicate the record.",
		},
		{
			Pattern: "POST " + topic + "/replay", Handler: s.replay,
			Needs: "Read on the topic, Write on the destination",
			Description: "Takes a [Replay], copies the matches of the search in the query partition by partition while the " +
				"connection is open, and streams lines of [ReplayUpdate]. A change of leader duplicates nothing, but " +
				"continuing after a failure can duplicate the last records.",
		},
	}
}

// open authorizes the operation on the named topic, and returns a client for the topic's partition leaders. An
// unauthorized caller cannot learn whether the topic exists.
func (s *service) open(c *call.Caller, operation access.Operation, name string) (*search.Leaders, error) {
	if s.Withheld {
		return nil, call.Reject(http.StatusForbidden, "this listener does not show records, because it has no "+
			"authentication while the node's Kafka clients do: set firn.http.security.listener on the node, or "+
			"firn.http.write=true if everyone who can reach it is trusted")
	}
	topic, err := c.Topic(s.Image(), name, operation)
	if err != nil {
		return nil, err
	}
	send := func(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return c.SendTo(ctx, broker, request)
	}
	return &search.Leaders{Topic: topic, Image: s.Image, Send: send}, nil
}

// checkStop returns an error once the listener is shutting down, so that long calls do not delay it.
func (s *service) checkStop(r *http.Request) error {
	if server, served := r.Context().Value(http.ServerContextKey).(*http.Server); served {
		s.watchStop.Do(func() { server.RegisterOnShutdown(sync.OnceFunc(func() { close(s.stopping) })) })
	}
	select {
	case <-s.stopping:
		return call.Reject(http.StatusServiceUnavailable, "this node is shutting down: use another node, or retry later")
	default:
		return nil
	}
}
