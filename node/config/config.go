package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"strconv"
	"time"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/fetcher"
	"github.com/firnlog/firn/broker/group"
	"github.com/firnlog/firn/broker/group/consumer"
	"github.com/firnlog/firn/broker/quota"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/server"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/httpaddr"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/security/jaas"
	"github.com/firnlog/firn/internal/settings"
)

// Config is a node's startup configuration. Load builds it from files, the environment and flags, and Defaults returns
// it for a node without settings. An embedding program may change the typed fields, but DescribeConfigs and topic
// defaults use Settings. Field comments give the setting and its default in parentheses.
type Config struct {
	// NodeID is the id of this node (node.id, 1).
	NodeID kafka.BrokerID
	// Quorum configures the metadata quorum and this node's roles (process.roles, controller.quorum.*, …).
	Quorum Quorum
	// InitialLevel is the feature level of a new cluster (firn.initial.version, −1). −1 selects the highest level that its
	// voters support.
	InitialLevel int16
	// Rack is the rack reported to clients (broker.rack, none).
	Rack string
	// DataDir is the default parent of the log, metadata, bucket and cache directories (firn.data.dir, ./firn-data).
	DataDir string
	// LogDirs are the directories for partition logs (log.dirs or log.dir, DataDir/log).
	LogDirs []string
	// CordonedLogDirs are the log directories that receive no new replicas; "*" means all (cordoned.log.dirs, none).
	CordonedLogDirs []string
	// MetadataDir holds the raft log and the state database (metadata.log.dir, DataDir/metadata).
	MetadataDir string
	// ObjectStore is the URL of the bucket (firn.object.store, a directory bucket under DataDir).
	ObjectStore string

	// Listeners are where clients connect (listeners, PLAINTEXT on 127.0.0.1:9092).
	Listeners []Listener
	// Export configures where exported tables are stored (firn.export.*).
	Export Export
	// SASL configures the authentication of clients, and this node's credentials for other nodes (sasl.*).
	SASL SASL
	// Messages configures record decoding and search in the JSON API (firn.console.schema.*, firn.console.search.*).
	Messages Messages
	// Attach lists the URLs of other clusters' object stores, which the node attaches at startup as a read replica
	// (firn.attach, none).
	Attach []string
	// AttachAllowedEndpoints lists the additional endpoints that an attached store's URL may name, and that thus receive
	// this node's credentials (firn.attach.allowed.endpoints).
	AttachAllowedEndpoints []string
	Links                  Links
	// RegistryListener is the HOST:PORT of the schema registry (firn.registry.listener, none).
	RegistryListener string
	// RegistryAdvertised is the schema registry address advertised to the firn CLI: HOST:PORT, :PORT or a URL
	// (firn.registry.advertised.listener, none).
	RegistryAdvertised string
	// HTTPListener is the HOST:PORT of metrics, health and the JSON API (firn.http.listener, 127.0.0.1:9644).
	HTTPListener string
	// HTTPAdvertised is the HTTP listener address advertised to the firn CLI: HOST:PORT, :PORT or a URL
	// (firn.http.advertised.listener, none).
	HTTPAdvertised string
	// HTTPHosts are additional host names that the HTTP listener accepts and trusts as origins (firn.http.hosts, none). IP
	// addresses, localhost, the machine's name, the hosts of HTTPListener and HTTPAdvertised, and the advertised hosts of
	// Listeners are always accepted.
	HTTPHosts []string
	// HTTPAccess configures access control for the HTTP listener (firn.http.security.listener, firn.http.write, …).
	HTTPAccess HTTPAccess
	// ImagePorts is true if the node uses the default listeners of firn's container image, which listen on all interfaces
	// without authentication.
	ImagePorts bool
	// PProf enables Go's pprof endpoints on the HTTP listener (firn.http.pprof, false).
	PProf bool
	// Prices are the object store's prices, for the console's cost estimates (firn.console.prices, nil).
	Prices *settings.Prices
	// Server limits connections, requests and responses (socket.*, max.connections*, connections.max.idle.ms, …).
	Server server.Config
	// Authorization configures ACL enforcement (authorizer.class.name, super.users, …).
	Authorization acl.Policy

	// Log configures log storage.
	Log LogConfig
	// Cleaner configures log compaction (log.cleaner.*).
	Cleaner compaction.Config
	// Background limits the concurrency of background disk operations and of table exports.
	Background BackgroundConfig
	// Topics holds the defaults of new topics.
	Topics TopicsConfig
	// Groups configures the group coordinator (group.*, offsets.retention.*, …).
	Groups group.Config
	// GroupIntervals holds the session timeout and the heartbeat and assignment intervals of KIP-848 consumer groups
	// (group.consumer.*).
	GroupIntervals GroupIntervals
	// ShareIntervals holds the session timeout and heartbeat interval of share groups (group.share.*).
	ShareIntervals GroupIntervals
	// StreamsGroups are the settings of streams groups (group.streams.*).
	StreamsGroups StreamsGroups
	// Transactions configures the transaction coordinator (transaction.*, transactional.id.expiration.ms).
	Transactions txn.Config
	// Delivery configures how partition leaders deliver records to share groups.
	Delivery Delivery
	// VerifyTransactions makes a leader check with the coordinator before a transaction's first write to a partition
	// (transaction.partition.verification.enable, true).
	VerifyTransactions bool
	// OffsetsTopic and TransactionTopic configure the coordinators' topics, which are created on first use
	// (offsets.topic.*, transaction.state.log.*).
	OffsetsTopic, TransactionTopic InternalTopicConfig
	// Fetch bounds fetch requests.
	Fetch FetchConfig
	// Quotas configures the quota windows, and the throttles for replication and remote reads.
	Quotas quota.Config
	// Rebalance configures automatic partition reassignment by the controller (firn.rebalance*).
	Rebalance RebalanceConfig
	// Followers configures replica fetching (replica.fetch.*, num.replica.fetchers).
	Followers fetcher.Config
	// ReplicaLagTimeMax is how long a follower may lag before it leaves the ISR (replica.lag.time.max.ms, 30 s).
	ReplicaLagTimeMax time.Duration
	// ReadByRack sends consumers to a follower in their rack (replica.selector.class, false).
	ReadByRack bool
	// ControlledShutdown moves leaderships to other brokers before a shutdown (controlled.shutdown.enable, true).
	ControlledShutdown bool
	// Tier configures tiered storage.
	Tier TierConfig

	// Metrics limits the number of series that /metrics exposes.
	Metrics MetricsConfig

	// Settings holds the raw value and origin of every setting, by name. DescribeConfigs reads it, and topics inherit
	// their defaults from it.
	Settings *Settings
}

// GroupIntervals holds the default session timeout, heartbeat interval and assignment interval of a group type, and the
// bounds for per-group overrides.
type GroupIntervals struct {
	Default, Min, Max consumer.Intervals
}

// Listener describes a Kafka listener: its name, addresses and security protocol.
type Listener struct {
	// Name is the listener name in upper case, such as PLAINTEXT.
	Name string
	// Address is HOST:PORT. An empty host means all interfaces, and port 0 any free port.
	Address string
	// Advertised is the address given to clients (advertised.listeners). If it is nil, see Config.Endpoints. An empty
	// host means the machine's name, and port 0 the bound port.
	Advertised *HostPort
	// TLS and SASL select the listener's security protocol (listener.security.protocol.map). TLS keys and SASL users are
	// configured in Config.Settings.
	TLS, SASL bool
}

// HostPort is an advertised address.
type HostPort struct {
	Host string
	Port int32
}

// String returns the address as HOST:PORT.
func (a HostPort) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }

// FlushPolicy determines whether an acks=all append must be flushed to disk before it is acknowledged.
type FlushPolicy string

// The flush policies of firn.log.flush.policy.
const (
	// FlushAuto acts like FlushGroup while the ISR is within one failure domain (a broker or a rack). Otherwise, appends
	// do not wait, and are flushed within a second.
	FlushAuto FlushPolicy = "auto"
	FlushOS   FlushPolicy = "os" // FlushOS acknowledges an append once it is in the page cache.
	// FlushGroup acknowledges an append once it is on disk. Concurrent appends share a flush.
	FlushGroup FlushPolicy = "group"
)

// LogConfig configures log storage.
type LogConfig struct {
	// FlushPolicy determines whether acks=all appends wait for a flush (firn.log.flush.policy, auto).
	FlushPolicy FlushPolicy
	// ReserveBytes is the free space below which produce requests are rejected (firn.log.dirs.reserve.bytes, 256 MiB).
	ReserveBytes int64
	// ScrubInterval is the period within which each sealed segment is checked for corruption (firn.log.scrub.interval.ms,
	// 7 days). With 0, segments are checked only on request.
	ScrubInterval time.Duration
	// DiskTimeout is how long a disk operation may take before a node of a multi-node cluster is unhealthy
	// (firn.disk.timeout.ms, 5 s).
	DiskTimeout time.Duration
	// HeaderOnlyValidation leaves the records inside batches unchecked (firn.record.validation=header, false).
	HeaderOnlyValidation bool
	// LookupsCountMarkers makes lookups by timestamp find transaction markers (firn.timestamp.lookup=kafka, false).
	LookupsCountMarkers bool
	// RetentionCheckInterval is the time between two runs of retention (log.retention.check.interval.ms, 5 min).
	RetentionCheckInterval time.Duration
	// ProducerIDExpiration is how long an idempotent producer is remembered after its last write
	// (producer.id.expiration.ms, 1 day).
	ProducerIDExpiration time.Duration
	// MoveBytesPerSecond limits the rate at which replicas are moved between log directories
	// (replica.alter.log.dirs.io.max.bytes.per.second, no limit).
	MoveBytesPerSecond int64
}

// TopicsConfig holds the defaults of new topics.
type TopicsConfig struct {
	// DefaultPartitions is the partition count (num.partitions, 1).
	DefaultPartitions int32
	// DefaultReplicationFactor is the target number of replicas (default.replication.factor, 1).
	DefaultReplicationFactor int16
	// AutoCreate enables the creation of missing topics that clients request (auto.create.topics.enable, true).
	AutoCreate bool
	// DeleteEnable lets topics be deleted (delete.topic.enable, true).
	DeleteEnable bool
	// RemoteStorage enables tiered storage for new topics by default (firn.remote.storage.default, true if
	// firn.object.store is set).
	RemoteStorage bool
}

// InternalTopicConfig holds the settings with which __consumer_offsets or __transaction_state is created.
type InternalTopicConfig struct {
	// Partitions is the partition count (offsets.topic.num.partitions or transaction.state.log.num.partitions, 50).
	Partitions int32
	// ReplicationFactor is the target number of replicas (offsets.topic.replication.factor or
	// transaction.state.log.replication.factor, 3).
	ReplicationFactor int16
	// MinInsyncReplicas is min.insync.replicas, capped at ReplicationFactor (transaction.state.log.min.isr, 2). 0
	// inherits the broker's value.
	MinInsyncReplicas int16
	// SegmentBytes is the segment size (offsets.topic.segment.bytes or transaction.state.log.segment.bytes, 100 MiB).
	SegmentBytes int32
	// Codec is the compression codec of the topic's batches (offsets.topic.compression.codec, none).
	Codec record.Codec
}

// FetchConfig bounds fetch requests.
type FetchConfig struct {
	// MaxBytes limits one response, whatever the client requests (fetch.max.bytes, 55 MiB).
	MaxBytes int
	// SessionSlots is the maximum number of cached fetch sessions (max.incremental.fetch.session.cache.slots, 1000).
	SessionSlots int
}

// MetricsConfig limits the number of series that /metrics exposes.
type MetricsConfig struct {
	// MaxPartitions is the partition count above which per-partition series are omitted (firn.metrics.partitions.max,
	// 1000).
	MaxPartitions int
}

// TierConfig configures tiered storage.
type TierConfig struct {
	// Enabled allows topics to set remote.storage.enable (remote.log.storage.system.enable, true).
	Enabled bool
	// TaskInterval is the time between checks for segments to upload or delete (remote.log.manager.task.interval.ms, 30
	// s). A roll triggers a check at once.
	TaskInterval time.Duration
	// UploadConcurrency is the number of concurrent segment uploads (remote.log.manager.copier.thread.pool.size). Unless
	// set explicitly it is 0, which makes the concurrency depend on the segments' sizes.
	UploadConcurrency int
	// UploadBytesPerSecond limits the average upload rate (remote.log.manager.copy.max.bytes.per.second). 0 is no
	// limit.
	UploadBytesPerSecond int64
	// UploadRollAfter is how long a record may wait for upload before its segment is rolled (firn.tier.roll.ms, 1 h). 0
	// means no limit. It does not apply to topics that set remote.copy.lag.*, or while the bucket is unreachable.
	UploadRollAfter time.Duration
	// BackupInterval is the time between two restore points (firn.backup.interval.ms); 0 disables the backup.
	BackupInterval time.Duration
	// MergeBytes is the size up to which small objects are merged (firn.tier.merge.bytes, 64 MiB); 0 merges nothing.
	MergeBytes int64
	// UploadDeadline is how long an upload may stall before it is retried (firn.tier.upload.deadline.ms, 5 min). It must
	// be shorter than Reservation.
	UploadDeadline time.Duration
	// Reservation is how long an upload's object key stays reserved unless it is renewed (firn.tier.reservation.ms, 15
	// min).
	Reservation time.Duration
	// RefuseOccupied keeps a node from creating a cluster in a bucket with another cluster's records
	// (firn.tier.refuse.occupied.prefix).
	RefuseOccupied bool
	// OtherClusters are the ids of clusters that share the object store on purpose, so that a new cluster does not treat
	// their records as a conflict (firn.tier.other.clusters).
	OtherClusters []string
	// Grace is how long an unreferenced object is kept (firn.tier.gc.grace.ms, 15 min).
	Grace time.Duration
	// ScrubInterval is the time between automatic verifications of the bucket against the manifests, or 0 for none
	// (firn.tier.scrub.interval.ms, 7 days). ScrubDepth selects how much they read: listing, tails or data
	// (firn.tier.scrub.depth, listing). VerifyBytesPerSecond limits their read rate
	// (firn.tier.verify.max.bytes.per.second, 50 MiB).
	ScrubInterval        time.Duration
	ScrubDepth           string
	VerifyBytesPerSecond int64
	// IndexBytesPerSecond limits the downloads for building indexes (firn.tier.index.max.bytes.per.second, 50 MiB).
	IndexBytesPerSecond int64
	// CheckpointInterval is the time between two checkpoints of the cluster in the object store, if anything has changed
	// (firn.tier.checkpoint.interval.ms, 1 min).
	CheckpointInterval time.Duration
	// AttachPoll is the time between two checks for a checkpoint of an attached cluster (firn.attach.poll.ms, 10 s).
	AttachPoll time.Duration
	// FetchConcurrency limits the concurrent object store requests of remote reads (remote.log.reader.threads). Unless set
	// explicitly it is 0, meaning no limit. FetchQueue has no effect: a read waits for its turn and is never rejected.
	FetchConcurrency, FetchQueue int
	// FetchMemoryBytes limits the memory of running and cached remote reads (firn.tier.fetch.memory.bytes; see
	// fitMemory).
	FetchMemoryBytes int64
	// FetchKeptBytes is the part of FetchMemoryBytes that may cache records after they were read. 0 means all of it.
	FetchKeptBytes int64
	// Eviction deletes uploaded segments from disks that are short of space (firn.tier.eviction.enable, true).
	Eviction bool
	// CacheBytes is the size of the disk cache for repeated remote reads; 0 disables it (firn.tier.cache.bytes). The
	// default is 10 GiB, or 0 if all of the node's object stores are directories.
	CacheBytes int64
	// ReadAheadBytes limits the remote data prefetched for one reader (firn.tier.read.ahead.bytes). Unless set explicitly
	// it is −1, meaning that only FetchMemoryBytes limits it.
	ReadAheadBytes int64
	// FetchMaxWait is how long a fetch waits for the object store (remote.fetch.max.wait.ms, 500 ms).
	FetchMaxWait time.Duration
	// ListOffsetsTimeout bounds a look-up by time in the object store (remote.list.offsets.request.timeout.ms, 30 s).
	ListOffsetsTimeout time.Duration
}

// Defaults returns the configuration of a node without any settings.
func Defaults() Config {
	cfg, err := Load(Sources{})
	if err != nil {
		// Invalid built-in defaults are a bug that no caller can handle.
		panic(fmt.Sprintf("the built-in defaults: %v", err))
	}
	return cfg
}

// Load builds a Config from files, the environment and flags, in increasing order of precedence. Its error names the
// invalid settings and where they were set. Warnings are available from Settings.Notices.
func Load(sources Sources) (Config, error) {
	mounted, unread, err := sources.readMountedFile()
	if err != nil {
		return Config{}, err
	}
	settings, err := readSources(sources)
	if err != nil {
		return Config{}, err
	}
	settings.needsMarker = mounted
	if unread != "" {
		settings.warn("%s is ignored because this node has already run without it: to use it, pass it with --config", unread)
	}
	settings.noteEffects()
	background := settings.fitMachine(sources)
	r := &reader{settings: settings, read: map[string]bool{}, container: sources.container()}
	r.mountedFile = mounted
	r.loginFile.name = jaas.FileIn(sources.Environ)
	cfg := r.config()
	cfg.Background = background
	r.addScram(&cfg, sources.AddScram)
	if err := errors.Join(r.errs...); err != nil {
		return Config{}, settings.Scrubbed(err)
	}
	if !cfg.Alone() {
		for _, mistake := range settings.mistakes {
			settings.warn("a new node would not start with this configuration: %v", mistake)
		}
	}
	return cfg, settings.Scrubbed(cfg.Validate())
}

// Validate returns all errors that keep a node from running with the configuration. A node without data must also pass
// CheckQuorum.
func (c Config) Validate() error {
	var errs []error
	check := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	check(c.NodeID >= 0, "node.id must be at least 0, not %d", c.NodeID)
	check(c.DataDir != "", "firn.data.dir must name a directory")
	check(len(c.LogDirs) > 0, "log.dirs must name a directory")
	check(c.MetadataDir != "", "metadata.log.dir must name a directory")
	check(c.ObjectStore != "" || !c.Tier.Enabled, "firn.object.store must be a URL")
	for i, dir := range c.LogDirs {
		for _, other := range append([]string{c.MetadataDir}, c.LogDirs[:i]...) {
			check(filepath.Clean(dir) != filepath.Clean(other), "%s is used twice: the directories in log.dirs and "+
				"metadata.log.dir must all differ", dir)
		}
	}
	check(len(c.Listeners) > 0 || !c.Quorum.Roles.Broker, "listeners: there is no client listener")
	for _, listener := range c.Listeners {
		check(splits(listener.Address), "listeners: %q is not HOST:PORT", listener.Address)
		if a := listener.Advertised; a != nil {
			check(!unspecified(a.Host) && a.Port >= 0 && a.Port <= 65535,
				"advertised.listeners: clients cannot connect to %s", a)
		}
	}
	_, noLender := c.httpSecurityListener()
	check(noLender == nil, "%v", noLender)
	check(splits(c.HTTPListener), "firn.http.listener: %q is not HOST:PORT%s", c.HTTPListener,
		settings.WithoutQuotes(c.HTTPListener))
	check(c.RegistryListener == "" || splits(c.RegistryListener), "firn.registry.listener: %q is not HOST:PORT%s",
		c.RegistryListener, settings.WithoutQuotes(c.RegistryListener))
	_, _, _, unreachable := httpaddr.Parse(c.HTTPAdvertised)
	check(c.HTTPAdvertised == "" || unreachable == nil, "firn.http.advertised.listener: %v", unreachable)
	_, _, _, unreachable = httpaddr.Parse(c.RegistryAdvertised)
	check(c.RegistryAdvertised == "" || unreachable == nil, "firn.registry.advertised.listener: %v", unreachable)
	switch c.Log.FlushPolicy {
	case FlushAuto, FlushOS, FlushGroup:
	default:
		check(false, "firn.log.flush.policy must be auto, os or group, not %q", c.Log.FlushPolicy)
	}
	check(!c.Cleaner.Enable || c.Cleaner.DedupeBufferBytes>>20 >= int64(c.Cleaner.Threads),
		"log.cleaner.dedupe.buffer.size (%d) must be at least 1 MiB for each of log.cleaner.threads (%d)",
		c.Cleaner.DedupeBufferBytes, c.Cleaner.Threads)
	check(c.Cleaner.LoadFactor > 0 && c.Cleaner.LoadFactor <= 1,
		"log.cleaner.io.buffer.load.factor must be greater than 0 and at most 1, not %v", c.Cleaner.LoadFactor)
	check(c.Tier.UploadDeadline < c.Tier.Reservation, "firn.tier.upload.deadline.ms (%d) must be less than "+
		"firn.tier.reservation.ms (%d): an upload must finish before its reservation expires",
		c.Tier.UploadDeadline.Milliseconds(), c.Tier.Reservation.Milliseconds())
	check(c.Tier.ReadAheadBytes <= c.Tier.FetchMemoryBytes, "firn.tier.read.ahead.bytes (%d) must not exceed "+
		"firn.tier.fetch.memory.bytes (%d)", c.Tier.ReadAheadBytes, c.Tier.FetchMemoryBytes)
	check(c.Settings != nil, "Settings must come from Load or Defaults")
	if c.Settings != nil {
		errs = append(errs, settings.CheckBrokerGroups(c.Settings.Lookup))
	}
	return errors.Join(append(errs, c.Server.Validate(), c.validateSASL())...)
}

// splits reports whether an address is HOST:PORT with a valid port.
func splits(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}

// unspecified reports whether host is a wildcard address (0.0.0.0 or ::), to which clients cannot connect.
func unspecified(host string) bool {
	address, err := netip.ParseAddr(host)
	return err == nil && address.Unmap().IsUnspecified()
}

// loopback reports whether host is "localhost" or a loopback IP address.
func loopback(host string) bool {
	if host == "localhost" {
		return true
	}
	address, err := netip.ParseAddr(host)
	return err == nil && address.Unmap().IsLoopback()
}
