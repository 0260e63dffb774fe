package firn

import (
	"context"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/restore"
)

// A broker, and what it touches.
type (
	// Node is one running broker.
	Node = node.Node
	// Dependencies are what a node touches of the world around it. The zero value is the real thing.
	Dependencies = node.Dependencies
)

// Start makes each part of a broker, hands it what it needs and runs it. It returns when the broker serves; ctx bounds
// the start only. What was started is stopped again when something fails.
func Start(ctx context.Context, cfg Config, deps Dependencies) (*Node, error) {
	return node.Start(ctx, cfg, deps)
}

// What brings a node back from the object store alone.
type (
	// RestoreOptions say what Restore brings back.
	RestoreOptions = restore.RestoreOptions
	// RestoreReport is what was restored, or would be.
	RestoreReport = restore.RestoreReport
	// RestoredTopic is a topic that comes back; one that is not tiered comes back empty, with its settings.
	RestoredTopic = restore.RestoredTopic
	// RestoredPartition is a partition that comes back with the offsets from Start up to, and without, End.
	RestoredPartition = restore.RestoredPartition
	// RestoreClamp is a committed offset that is moved back, since what comes back ends before it.
	RestoreClamp = restore.RestoreClamp
)

// Restore makes the directories of a node from the bucket alone. The node that is then started on them is a new
// cluster, and the owner of what the old one has in the bucket. Directories that hold data are refused, unless single
// topics are restored: then those of a node that is stopped are added to. A restore that was interrupted is begun again
// by calling it again.
func Restore(ctx context.Context, cfg Config, deps Dependencies, options RestoreOptions) (*RestoreReport, error) {
	return restore.Restore(ctx, cfg, deps, options)
}

// What makes a node the beginning of a new quorum.
type (
	// RecoverOptions say how Recover goes about it.
	RecoverOptions = restore.RecoverOptions
	// RecoverReport is how a stopped node stands that may become the beginning of a new quorum.
	RecoverReport = restore.RecoverReport
	// VoterState is a node that votes by the metadata log of the stopped one.
	VoterState = restore.VoterState
	// MetadataLog is the end of the metadata log of another node that is left.
	MetadataLog = restore.MetadataLog
	// MovedPartition is a partition that was on lost nodes only, and goes on elsewhere.
	MovedPartition = restore.MovedPartition
	// BehindPartition is a partition whose replicas in sync were all on lost nodes.
	BehindPartition = restore.BehindPartition
	// FoundHistory is a partition of which the bucket has other segments than the metadata log says.
	FoundHistory = restore.FoundHistory
)

// Recover makes a stopped node the only voter of a cluster that has lost the majority of its voters for good. It must
// be the node whose metadata log goes furthest of all that are left.
func Recover(ctx context.Context, cfg Config, deps Dependencies, options RecoverOptions) (*RecoverReport, error) {
	return restore.Recover(ctx, cfg, deps, options)
}

// ParseClusterID reads the id of a cluster, in hexadecimal as in the bucket's keys, or as Kafka prints it.
func ParseClusterID(text string) (kafka.UUID, error) { return restore.ParseClusterID(text) }

// What a node is started with. The package node/config describes each field.
type (
	// Config is what a node is started with. LoadConfig makes it from files, environment and flags; Defaults is a node
	// without any settings.
	Config = config.Config
	// Sources is where settings come from.
	Sources = config.Sources
	// Quorum says which nodes agree on the metadata of the cluster, and what part this one has in it.
	Quorum = config.Quorum
	// Roles are the parts that a node can have in a cluster.
	Roles = config.Roles
	// Voter is a node that votes on the metadata.
	Voter = config.Voter
	// Listener is an address that is listened on.
	Listener = config.Listener
	// HostPort is an address that clients are told.
	HostPort = config.HostPort
	// LogConfig is how logs are kept.
	LogConfig = config.LogConfig
	// FlushPolicy says when an append with acks=all is safe.
	FlushPolicy = config.FlushPolicy
	// TopicsConfig holds the defaults of new topics.
	TopicsConfig = config.TopicsConfig
	// InternalTopicConfig is how a topic of a coordinator is made.
	InternalTopicConfig = config.InternalTopicConfig
	// GroupIntervals are the intervals of groups that have none of their own, and the bounds of all.
	GroupIntervals = config.GroupIntervals
	// FetchConfig bounds fetch requests.
	FetchConfig = config.FetchConfig
	// TierConfig is how history goes to the object store and comes back.
	TierConfig = config.TierConfig
	// MetricsConfig says how much /metrics shows.
	MetricsConfig = config.MetricsConfig
	// Settings is every broker setting of a node with where it was set.
	Settings = config.Settings
	// SettingView is a setting with its value, for people.
	SettingView = config.SettingView
	// Notice is something to say at start that does not keep the node from running.
	Notice = config.Notice
)

// The flush policies of firn.log.flush.policy.
const (
	FlushAuto  = config.FlushAuto  // group while the replicas in sync are in one place, else within a second
	FlushOS    = config.FlushOS    // once it is written
	FlushGroup = config.FlushGroup // once it is on the disk, by a flush that it shares with others
)

// OriginDefault is the origin of a value that no source sets.
const OriginDefault = config.OriginDefault

// Defaults is a node without any settings.
func Defaults() Config { return config.Defaults() }

// LoadConfig makes a Config of what files, environment and flags say, the strongest word for each setting. Its error
// names every setting that is wrong, with where it was set; Settings.Notices tells what else is worth saying.
func LoadConfig(sources Sources) (Config, error) { return config.Load(sources) }
