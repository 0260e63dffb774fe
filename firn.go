package firn

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/restore"
)

// A broker and its dependencies.
type (
	// Node is a running broker. It has these methods:
	//
	//	Addr() string                    // HOST:PORT of the first listener, or "" on a dedicated controller
	//	Addrs() []string                 // HOST:PORT of every listener
	//	HTTPAddr() string                // HOST:PORT of the metrics, the health probes and the JSON API
	//	RegistryAddr() string            // HOST:PORT of the schema registry, or "" if it has no listener
	//	ConsoleURL() string              // the console's URL for a browser on the same machine
	//	Ready() error                    // why the node cannot serve, or nil
	//	Failed() <-chan struct{}         // closed when a component has failed; Stop then returns the cause
	//	Stop(ctx context.Context) error  // shuts the node down cleanly, and gives up when ctx ends
	Node = node.Node
	// Dependencies are the external resources that a node uses, such as its logger, file system and network. The zero
	// value selects the real ones.
	Dependencies = node.Dependencies
)

// Start starts a node and returns once it serves clients. ctx limits only the startup; call Node.Stop to stop the node.
// If startup fails, Start stops everything that it has started. A node without data does not start if its object store
// has the records of another cluster; see Restore.
func Start(ctx context.Context, cfg Config, deps Dependencies) (*Node, error) {
	return node.Start(ctx, cfg, deps)
}

// The options and results of Restore.
type (
	// RestoreOptions select the cluster and topics to restore.
	RestoreOptions = restore.RestoreOptions
	// RestoreReport describes what was restored, or what a dry run would restore.
	RestoreReport = restore.RestoreReport
	// RestoreTime is a time that a restore can go back to.
	RestoreTime = restore.RestoreTime
	// RestoredTopic is a restored topic. A topic that is not tiered is restored empty, with its settings.
	RestoredTopic = restore.RestoredTopic
	// RestoredPartition is a restored partition, with the offsets from Start (inclusive) to End (exclusive).
	RestoredPartition = restore.RestoredPartition
	// RestoreClamp is a committed offset that the restore lowered, because the restored log ends before it or because
	// groups were rewound.
	RestoreClamp = restore.RestoreClamp
	// RestoreChangelog describes a Kafka Streams application whose changelog topics are newer than its rewound group
	// offsets. The application would apply some input records to its state stores twice.
	RestoreChangelog = restore.RestoreChangelog
	// RestoreReason is one cause of a restore that is not whole.
	RestoreReason = restore.RestoreReason
	// RestoreRange is a range of lost offsets, from Start (inclusive) to End (exclusive).
	RestoreRange = restore.RestoreRange
	// RestoreLimit is a broker setting, such as a retention limit, whose value on the restored node may delete records
	// that the old cluster would have kept.
	RestoreLimit = restore.RestoreLimit
	// RestorePaused lists the managed tables and links that the restored cluster does not continue by itself.
	RestorePaused = restore.RestorePaused
	// RestoredBackup describes the data that a restore recovers from the continuous backup.
	RestoredBackup = restore.RestoredBackup
	// InexactPartition is a partition that cannot be restored exactly as it was at the restore point.
	InexactPartition = restore.InexactPartition
)

// Restore creates a node's directories from the bucket alone. A node started on them forms a new cluster, which takes
// ownership of the old cluster's objects. Directories that contain data are rejected, except when individual topics are
// restored: these are added to a stopped node. To finish an interrupted restore, call Restore again.
func Restore(ctx context.Context, cfg Config, deps Dependencies, options RestoreOptions) (*RestoreReport, error) {
	return restore.Restore(ctx, cfg, deps, options)
}

// The options and results of Recover.
type (
	// RecoverOptions name the lost and surviving nodes, and select between a dry run and execution.
	RecoverOptions = restore.RecoverOptions
	// RecoverReport describes a stopped node's metadata log and the effects of recovering from it.
	RecoverReport = restore.RecoverReport
	// VoterState is the state of a voter listed in the stopped node's metadata log.
	VoterState = restore.VoterState
	// MetadataLog is the end position of another surviving node's metadata log.
	MetadataLog = restore.MetadataLog
	// MovedPartition is a partition that is assigned to a surviving broker, because all its replicas were on lost nodes or
	// because it was missing from the surviving metadata log.
	MovedPartition = restore.MovedPartition
	// BehindPartition is a partition whose surviving replicas may lack acknowledged records.
	BehindPartition = restore.BehindPartition
	// OffsetGap is a partition whose new records start at Ceiling or above, so that they do not reuse the offsets of lost
	// records.
	OffsetGap = restore.OffsetGap
	// FoundHistory is a partition whose remote segments in the bucket differ from those in the metadata log.
	FoundHistory = restore.FoundHistory
)

// Recover makes a stopped node the only voter of a cluster that has permanently lost the majority of its voters. The
// node must have the longest metadata log of all surviving nodes.
func Recover(ctx context.Context, cfg Config, deps Dependencies, options RecoverOptions) (*RecoverReport, error) {
	return restore.Recover(ctx, cfg, deps, options)
}

// ParseClusterID parses a cluster id, either in hexadecimal as in the bucket's keys, or in Kafka's format.
func ParseClusterID(text string) (kafka.UUID, error) { return restore.ParseClusterID(text) }

// The configuration of a node. Package node/config documents each field.
type (
	// Config is the configuration of a node. LoadConfig builds it from files, the environment and flags; Defaults
	// returns the default.
	Config = config.Config
	// Sources lists where LoadConfig reads settings from.
	Sources = config.Sources
	// Quorum describes the controller quorum and this node's roles in it.
	Quorum = config.Quorum
	// Roles are the roles that a node can have in a cluster.
	Roles = config.Roles
	// Voter is a voting member of the controller quorum.
	Voter = config.Voter
	// Listener is an address that the node listens on.
	Listener = config.Listener
	// HostPort is an address advertised to clients.
	HostPort = config.HostPort
	// LogConfig configures log storage.
	LogConfig = config.LogConfig
	// FlushPolicy determines when an append with acks=all counts as durable.
	FlushPolicy = config.FlushPolicy
	// TopicsConfig holds the defaults of new topics.
	TopicsConfig = config.TopicsConfig
	// InternalTopicConfig configures the creation of a coordinator's internal topic.
	InternalTopicConfig = config.InternalTopicConfig
	// GroupIntervals are the default intervals of consumer groups, and the bounds for per-group overrides.
	GroupIntervals = config.GroupIntervals
	// FetchConfig limits fetch requests.
	FetchConfig = config.FetchConfig
	// TierConfig configures tiered storage.
	TierConfig = config.TierConfig
	// MetricsConfig sets the level of detail of the /metrics endpoint.
	MetricsConfig = config.MetricsConfig
	// Settings holds every broker setting of a node, with its source.
	Settings = config.Settings
	// SettingView is a setting and its value, formatted for display.
	SettingView = config.SettingView
	// Notice is a startup message about the configuration that does not prevent the node from running.
	Notice = config.Notice
)

// The flush policies of firn.log.flush.policy.
const (
	// Like FlushGroup, unless the ISR spans racks; then like FlushOS, with an fsync within a second.
	FlushAuto  = config.FlushAuto
	FlushOS    = config.FlushOS    // acknowledge after the write to the page cache
	FlushGroup = config.FlushGroup // acknowledge after an fsync, which concurrent appends share
)

// OriginDefault is reported as the origin of a setting that no file, environment variable or flag sets.
const OriginDefault = config.OriginDefault

// Defaults returns the configuration of a node without any settings.
func Defaults() Config { return config.Defaults() }

// LoadConfig builds a Config from files, the environment and flags. For each setting, the source with the highest
// precedence wins. The error lists every invalid setting with its source; Settings.Notices returns non-fatal messages.
func LoadConfig(sources Sources) (Config, error) { return config.Load(sources) }
