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
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Metadata is the cluster's metadata as the handlers need it.
type Metadata interface {
	// Image is the newest metadata that this broker serves.
	Image() *image.Image
	// Propose commits a command and returns when every part of this broker has seen what it did.
	Propose(ctx context.Context, cmd command.Command) (any, error)
	// ElapsedMs is the cluster's running time, which commands carry in place of a clock.
	ElapsedMs() int64
	// CatchUp returns, soon in any case, when the image has all that any broker had seen before the call.
	CatchUp(ctx context.Context) error
}

// Options are what Handlers are made of. Settings are parsed once, at the edge.
type Options struct {
	Logger *slog.Logger
	// LogLevel is the level of Logger; nil: requests cannot change it.
	LogLevel  *slog.LevelVar
	Metadata  Metadata
	Replicas  *replica.Manager
	Placement Placement
	// Authorizer says who may do what; nil: everybody everything.
	Authorizer *acl.Authorizer
	// Audit is told of changes of rights and settings; nil: nobody is.
	Audit *audit.Log
	// Forwarder reaches the controller where that may be another node; nil: this node is alone.
	Forwarder Forwarder
	// Routes returns the image by which clients are told who leads while the broker cannot follow the metadata, else nil.
	// rejected is that of the connection. It may be nil.
	Routes func(rejected bool) *image.Image
	// Questions answers other brokers; nil: no question is known.
	Questions Questions
	// LeaderLogs returns the logs of partitions that other brokers lead, as far as they respond. It may be nil.
	LeaderLogs func(context.Context, []kafka.TopicPartition) map[kafka.TopicPartition]replica.LogState
	// ReloadTLS reads the key store and trust store of a listener again, or of all listeners for "". It may be nil.
	ReloadTLS func(listener string) error
	// Memory is the node's budget; nil: no request waits for memory.
	Memory *memory.Budget
	// Quotas measures what clients take; nil: nobody is limited.
	Quotas *quota.Quotas
	// ProducerIDs hands out ids for InitProducerId.
	ProducerIDs *txn.ProducerIDs

	// Groups coordinates the groups whose journals this broker leads.
	Groups *group.Coordinator
	// Shares serves share groups in the partitions that this broker leads.
	Shares *share.Manager
	// Transactions serves the transactional ids whose journals this broker leads.
	Transactions *txn.Coordinator
	// Joiner asks the coordinators of transactions on all brokers; nil: there is only Transactions.
	Joiner TransactionJoiner

	BrokerID kafka.BrokerID
	// InternalTopics are the coordinators' topics by name, as they are made at their first use.
	InternalTopics map[string]InternalTopic
	// LogDirectories lists the log directories, those that have failed included.
	LogDirectories func() []LogDirectory
	Quorum         Quorum
	// HTTP is the HTTP listener of this node; nil: no client is told of it.
	HTTP func() httpaddr.Listener
	// RegistryListener returns the listener of this node's schema registry, if it is open; nil: there is none.
	RegistryListener func() (httpaddr.Listener, bool)
	// MetadataAge is for how long this node has been without a controller; nil: never.
	MetadataAge func() time.Duration
	// Features are those of ours that this program knows, beside Kafka's.
	Features []command.FeatureRange
	// Layers are the broker's settings with their origin, those altered at run time from the image included.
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
	// WithFlow gives the work of a request its own share of the object store. It may be nil.
	WithFlow func(ctx context.Context, key any) context.Context
	// BehindSource returns the linked partitions whose latest offset a client must ask for again. It may wait.
	BehindSource func(ctx context.Context, client string, compacted map[kafka.TopicPartition]bool,
	) map[kafka.TopicPartition]bool
	// ExportsTables allows firn.export.table. An embedded node cannot start the process for it.
	ExportsTables bool
	// WritesTable reports whether a topic's last export to its table has succeeded. ExportsTables requires it.
	WritesTable func(ctx context.Context, img *image.Image, topic *image.Topic) bool
}

// Handlers serve the APIs of one broker.
type Handlers struct {
	options  Options
	sessions *sessionCache
	joiner   TransactionJoiner // nil without a coordinator
	calls    fetchCalls
	internal internalTopics
	lost     lostBrokers
	routes   map[int16]route
	carried  map[int16]route // for other brokers
	rights   map[int16]right

	waitingBytes atomic.Int64 // of the requests that wait for memory

	failureLog limit.Log
	addressLog limit.Log
}

// New makes the handlers of one broker.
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
	h.routes, h.carried = h.table(), h.guarded(h.controllerRoutes())
	return h
}

// Dispatch serves one request. It has the form that the server calls.
func (h *Handlers) Dispatch(ctx context.Context, req *wire.Request) wire.Reply {
	return h.admit(ctx, req, h.options.Memory)
}

func (h *Handlers) serve(ctx context.Context, req *wire.Request) wire.Reply {
	if client := h.quotasOf(req); client != nil {
		return h.metered(ctx, req, client, len(req.Body))
	}
	return h.routes[req.Key](ctx, req)
}

// route is one API. The context is the server's; what waits for one client waits under the connection's.
type route func(ctx context.Context, req *wire.Request) wire.Reply

// failureEvery keeps a disk or a bucket that is away, on which every poll of every client fails, from filling the log.
const failureEvery = time.Second

// logFailure logs what failed for no fault of the client's, unless something else did a moment ago.
func (h *Handlers) logFailure(message string, err error) {
	if allowed, _ := h.failureLog.Allow(); allowed {
		h.options.Logger.Error(message, "err", err)
	}
}

// now answers at once with a kmsg body.
func now(req *wire.Request, body kmsg.Response) wire.Reply {
	return wire.Reply{Response: wire.EncodeResponse(req.Version, req.CorrelationID, body)}
}

// later answers with a kmsg body that finish makes in the waiting phase, where it may ask the metastore or the object
// store. It must not touch the request's frame.
func later(req *wire.Request, finish func(ctx context.Context) kmsg.Response) wire.Reply {
	version, correlationID, ctx := req.Version, req.CorrelationID, req.Conn.Context
	if req.ControllerTerm != 0 {
		ctx = command.InTerm(ctx, req.ControllerTerm)
	}
	return wire.Reply{Finish: func() *wire.Response {
		return wire.EncodeResponse(version, correlationID, finish(ctx))
	}}
}

// malformed closes the connection of a peer that does not speak the protocol: there is no answer to what cannot be
// read. The server says so, at a rate that such peers cannot raise.
func malformed(err error) wire.Reply { return wire.Reply{Close: err} }

// decode reads a kmsg body within its bounds.
func decode[T kmsg.Request](req *wire.Request, into T) (T, error) {
	into.SetVersion(req.Version)
	return into, wire.BoundedDecode(req, into)
}

// fail fills the error fields of an answer: the code, and in words what was wrong and what to do. A success has no
// message. For the code clients have their own words, so ours are left out.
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

// unknownTopicError is the error of a request that names a topic which is not there: a name that no topic can have is
// told apart.
func unknownTopicError(name string) error {
	if err := image.CheckTopicName(name); err != nil {
		return err
	}
	return fmt.Errorf("topic %q does not exist: %w", name, kafka.UnknownTopicOrPartition)
}

// within bounds what a request may take in the waiting phase by the client's own timeout.
func within(ctx context.Context, timeoutMs int32) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(time.Duration(timeoutMs)*time.Millisecond, minTimeout))
}

// minTimeout keeps a client that sends a timeout of 0 from losing every race against its own request.
const minTimeout = 100 * time.Millisecond

// metadataTimeout bounds a commit of the metastore for requests that bring no timeout of their own.
const metadataTimeout = 30 * time.Second
