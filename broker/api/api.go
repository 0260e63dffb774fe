package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/memory"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/internal/tagged"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the subset of the metastore that the handlers use.
type Metadata interface {
	// Image returns the latest metadata that this broker has applied.
	Image() *image.Image
	// Propose commits a command and returns when every part of this broker has applied it.
	Propose(ctx context.Context, cmd command.Command) (any, error)
	// ElapsedMs returns the cluster's total running time, which metadata commands use instead of wall-clock time.
	ElapsedMs() int64
	// CatchUp waits, with a short timeout, until Image includes every change that any broker had seen before the call.
	CatchUp(ctx context.Context) error
}

// Options are the dependencies and the parsed settings of Handlers.
type Options struct {
	Logger *slog.Logger
	// LogLevel controls the level of Logger. If it is nil, requests cannot change the level.
	LogLevel  *slog.LevelVar
	Metadata  Metadata
	Replicas  *replica.Manager
	Placement Placement
	// BackedUp holds the unclean elections of partitions with a continuous backup. It may be nil.
	BackedUp BackedUpElections
	// Authorizer checks ACLs. Nil allows everything.
	Authorizer *acl.Authorizer
	// Audit records changes of permissions and settings. It may be nil.
	Audit *audit.Log
	// Forwarder sends requests to the controller. If it is nil, they are handled locally.
	Forwarder Forwarder
	// Routes returns a substitute image from which to report partition leaders when this broker's own metadata may be out
	// of date, or nil to use the broker's own image. rejected is true if the client's records were rejected because the
	// broker is cut off (wire.Conn.Rejected); the image may then include presumed leaders. The field may be nil.
	Routes func(rejected bool) *image.Image
	// Questions serves internal RPCs from other brokers. It may be nil.
	Questions Questions
	// LeaderLogs asks other brokers for the log state of the partitions that they lead. It omits partitions whose
	// leader does not respond. It may be nil.
	LeaderLogs func(context.Context, []kafka.TopicPartition) map[kafka.TopicPartition]replica.LogState
	// ReloadTLS reads the key store and trust store of a listener again, or of all listeners for "". It may be nil.
	ReloadTLS func(listener string) error
	// FindProbe looks for the probe of a drill in the object store. It may be nil.
	FindProbe func(context.Context, kafka.UUID) tagged.Sighting
	// Memory is the node's memory budget. If it is nil, no request waits for memory.
	Memory *memory.Budget
	// Quotas enforces client quotas. Nil disables them.
	Quotas *quota.Quotas
	// ProducerIDs hands out ids for InitProducerId.
	ProducerIDs *txn.ProducerIDs

	// Groups coordinates the groups whose __consumer_offsets partitions this broker leads.
	Groups *group.Coordinator
	// Shares serves share groups in the partitions that this broker leads.
	Shares *share.Manager
	// Transactions serves the transactional ids whose __transaction_state partitions this broker leads.
	Transactions *txn.Coordinator
	// Joiner adds partitions to a transaction, whichever broker coordinates it. If it is nil, only the local coordinator,
	// Transactions, is used.
	Joiner TransactionJoiner

	BrokerID kafka.BrokerID
	// InternalTopics holds, by topic name, the settings for creating the coordinators' topics on first use.
	InternalTopics map[string]InternalTopic
	// LogDirectories lists the log directories, those that have failed included.
	LogDirectories func() []LogDirectory
	Quorum         Quorum
	// HTTP returns this node's HTTP listener. If it is nil, none is advertised.
	HTTP func() httpaddr.Listener
	// RegistryListener returns the listener of this node's schema registry, or false if the node has no such listener
	// open. The field may be nil.
	RegistryListener func() (httpaddr.Listener, bool)
	// MetadataAge returns how long this node has been out of contact with the controller. It returns 0 until that time
	// reaches the session timeout, before the first contact, and on the controller itself. The field may be nil.
	MetadataAge func() time.Duration
	// Features are firn's own features that this binary supports, in addition to Kafka's.
	Features []command.FeatureRange
	// Layers returns the broker's settings by source, including the dynamic ones in the image.
	Layers func(*image.Image) settings.BrokerLayers

	DefaultPartitions        int32                // num.partitions
	DefaultReplicationFactor int16                // default.replication.factor
	DeleteTopicEnable        bool                 // delete.topic.enable
	AutoCreateTopics         bool                 // auto.create.topics.enable
	RemoteStorageDefault     bool                 // firn.remote.storage.default
	FetchMaxBytes            int                  // fetch.max.bytes
	FetchSessionSlots        int                  // max.incremental.fetch.session.cache.slots
	RemoteListOffsetsTimeout func() time.Duration // remote.list.offsets.request.timeout.ms
	VerifyTransactions       func() bool          // transaction.partition.verification.enable
	// WithFlow returns a context whose object store requests get their own fair share of the store's capacity. It may
	// be nil.
	WithFlow func(ctx context.Context, key any) context.Context
	// RetainedFrom returns the log start offset that retention would set if it kept the records from a time on. It may be
	// nil.
	RetainedFrom func(ctx context.Context, tp kafka.TopicPartition, sinceMs int64) (int64, error)
	// BehindSource reports which of the given linked partitions have not caught up with their source, in which case the
	// client must retry its request for the latest offset. compacted maps each partition to whether its topic is
	// compacted. The call may block.
	BehindSource func(ctx context.Context, client string, compacted map[kafka.TopicPartition]bool,
	) map[kafka.TopicPartition]bool
	// ExportsTables is true if topics may set firn.export.table. It is false on an embedded node, which cannot start the
	// export process.
	ExportsTables bool
	// WritesTable reports whether a topic is known to write to its table: an export has reported the table's location, and
	// the export is not failing. It must be set if ExportsTables is true.
	WritesTable func(ctx context.Context, img *image.Image, topic *image.Topic) bool
}

// Handlers serve the APIs of one broker.
type Handlers struct {
	options         Options
	sessions        *sessionCache
	joiner          TransactionJoiner // nil if there is no transaction coordinator
	calls           fetchCalls
	internal        internalTopics
	lost            lostBrokers
	routes          map[int16]route
	forwardedRoutes map[int16]route // routes for requests that other brokers forward
	rights          map[int16]right

	waitingBytes atomic.Int64 // total size of the requests that wait for memory

	failureLog limit.Log
	addressLog limit.Log
}

// New returns the handlers for one broker.
func New(options Options) *Handlers {
	h := &Handlers{
		options: options, sessions: newSessionCache(options.FetchSessionSlots), joiner: options.Joiner,
		failureLog: limit.Log{Lines: 1, Interval: failureEvery}, rights: rights(),
		addressLog: limit.Log{Lines: addressHintLines, Interval: addressHintInterval},
	}
	if options.Memory != nil {
		h.sessions.memory = options.Memory.FetchSessions
	}
	if h.joiner == nil && options.Transactions != nil {
		h.joiner = options.Transactions
	}
	h.routes, h.forwardedRoutes = h.table(), h.guarded(h.controllerRoutes())
	return h
}

// Dispatch serves one request. It is a server.Dispatch.
func (h *Handlers) Dispatch(ctx context.Context, req *wire.Request) wire.Reply {
	return h.admit(ctx, req, h.options.Memory)
}

func (h *Handlers) serve(ctx context.Context, req *wire.Request) wire.Reply {
	if client := h.quotasOf(req); client != nil {
		return h.metered(ctx, req, client, len(req.Body))
	}
	return h.routes[req.Key](ctx, req)
}

// route is the handler of one Kafka API. Work that waits on behalf of the client must use req.Conn.Context, which ends
// when the client disconnects.
type route func(ctx context.Context, req *wire.Request) wire.Reply

// failureEvery is the minimum interval between failure log lines. Without it, an unavailable disk or bucket would log a
// line for every poll of every client.
const failureEvery = time.Second

// logFailure logs a server-side failure, at most once per failureEvery.
func (h *Handlers) logFailure(message string, err error) {
	if allowed, _ := h.failureLog.Allow(); allowed {
		h.options.Logger.Error(message, "err", err)
	}
}

// now returns a reply whose response is ready.
func now(req *wire.Request, body kmsg.Response) wire.Reply {
	return wire.Reply{Response: wire.EncodeResponse(req.Version, req.CorrelationID, body)}
}

// later returns a reply whose response is built by finish. finish runs on the connection's writer goroutine, where it
// may wait for the metastore or the object store. It must not use the request's frame. If it returns nil, the
// connection is closed without a response.
func later(req *wire.Request, finish func(ctx context.Context) kmsg.Response) wire.Reply {
	version, correlationID, ctx := req.Version, req.CorrelationID, req.Conn.Context
	if req.ControllerTerm != 0 {
		ctx = command.InTerm(ctx, req.ControllerTerm)
	}
	return wire.Reply{Finish: func() *wire.Response {
		if body := finish(ctx); body != nil {
			return wire.EncodeResponse(version, correlationID, body)
		}
		return nil
	}}
}

// malformed closes the connection without a response, because the request cannot be parsed. The server logs that at a
// limited rate.
func malformed(err error) wire.Reply { return wire.Reply{Close: err} }

// decode decodes a request body with wire.BoundedDecode.
func decode[T kmsg.Request](req *wire.Request, into T) (T, error) {
	into.SetVersion(req.Version)
	return into, wire.BoundedDecode(req, into)
}

// requestPointer is a pointer to a request of kmsg.
type requestPointer[T any] interface {
	*T
	kmsg.Request
	Default()
}

// decoded returns a route that decodes the request for handle. A malformed request closes the connection.
func decoded[T any, P requestPointer[T]](handle func(*wire.Request, P) wire.Reply) route {
	return func(_ context.Context, req *wire.Request) wire.Reply {
		request := P(new(T))
		request.Default()
		if _, err := decode(req, request); err != nil {
			return malformed(err)
		}
		return handle(req, request)
	}
}

// fail converts an error to a response's error code and message. The message is nil for a success or a bare code. It
// omits the code's description, because clients add their own.
func fail(err error) (code int16, message *string) {
	errno := kafka.CodeOf(err)
	if errno == kafka.None {
		return 0, nil
	}
	var bare kafka.Errno
	if errors.As(err, &bare) && err == error(bare) {
		return int16(errno), nil
	}
	text := strings.TrimSuffix(err.Error(), ": "+errno.Error())
	return int16(errno), &text
}

// unknownTopicError returns the error for a topic that does not exist: the validation error if its name is illegal, and
// otherwise UNKNOWN_TOPIC_OR_PARTITION.
func unknownTopicError(name string) error {
	if err := image.CheckTopicName(name); err != nil {
		return err
	}
	return fmt.Errorf("topic %q does not exist: %w", name, kafka.UnknownTopicOrPartition)
}

// within applies a request's timeout, but at least minTimeout, to ctx.
func within(ctx context.Context, timeoutMs int32) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(time.Duration(timeoutMs)*time.Millisecond, minTimeout))
}

// minTimeout is the lower bound for a request's timeout, so that a request with a timeout of 0 can still succeed.
const minTimeout = 100 * time.Millisecond

// metadataTimeout limits the wait for a metadata commit in requests that have no timeout field.
const metadataTimeout = 30 * time.Second
