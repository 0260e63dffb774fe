package health

import (
	"time"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Facts is the input of Judge: the state of the cluster, as collected by one node.
type Facts struct {
	Now    time.Time
	Node   kafka.BrokerID // the node that collected the facts
	Image  *image.Image
	Quorum image.Quorum
	// Reports holds the reports of the nodes that responded. Silent maps each remaining unfenced broker to the error from
	// requesting its report.
	Reports []Report
	Silent  map[kafka.BrokerID]string
	// SilentController is the error from requesting the report of an active controller that is not a broker.
	SilentController string
	// Rejecting are the brokers on which this node lacks the permission to request a report.
	Rejecting []kafka.BrokerID
	// Erasures are the running erasures.
	Erasures []view.Erasure
	// BrokerListener is inter.broker.listener.name.
	BrokerListener string
	// OwnLevel is the highest feature level that Node supports.
	OwnLevel int16
	// Cordoned lists the brokers that are being drained of their replicas.
	Cordoned []kafka.BrokerID
	// Kept lists the defaults that the cluster keeps, although the brokers' settings would remove more records.
	Kept []settings.Kept
	// Attachments is the state of the attached clusters, as reported by the controller.
	Attachments []view.Attachment
	// Links is the state of the cluster links, as reported by the controller.
	Links []view.Link
	// Risk describes the records that a restore from the bucket would lose. It may be nil.
	Risk *Risk
}

// Report is a node's report on its own health. Nodes exchange it as JSON, so do not rename its fields.
type Report struct {
	Node    kafka.BrokerID
	Release string
	// Unwritable is why the node cannot write its metadata, or "".
	Unwritable   string
	Self         Self
	Disks        []Disk
	Certificates []Certificate
	Bytes        int64 // total size of the node's logs
	Bucket       Bucket

	// IgnoredSettings lists the settings in the node's configuration that firn does not recognize or does not enforce.
	IgnoredSettings []string `json:",omitempty"`
	// Occupants lists the ids of other clusters whose records were already in the object store when this node created its
	// cluster. It omits clusters that have since been restored, or acknowledged by the operator.
	Occupants []string `json:",omitempty"`
	// Delivery lists the problems of share groups.
	Delivery Delivery `json:",omitzero"`
	// Registry is nil if the node has no schema registry listener.
	Registry *Registry `json:",omitempty"`

	// Problems of the node's logs. Respectively: logs that are offline or corrupt, logs that the cleaner has marked as
	// uncleanable, overdue uploads, and new replicas of a reassignment that make no progress.

	Offline, SetAside, Uploads, StuckMoves []Trouble
	// Lost lists, by topic, the directories in which the node has saved committed records that a new leader lacked. Each
	// Reason is the path of one such directory.
	Lost []Trouble `json:",omitempty"`
	// Unkept is like Lost, but lists the partitions for which the node has no complete copy of the lost records.
	Unkept []Trouble `json:",omitempty"`
	// Corrupt lists the partitions that the node leads and whose records were already corrupt before their upload.
	Corrupt []Trouble `json:",omitempty"`
	// Disabling lists the partitions that the node leads and whose remote segments cannot be deleted yet, although tiered
	// storage is disabled.
	Disabling []Trouble `json:",omitempty"`
	// Outrun lists the tiered partitions, among those that the node leads, that have grown beyond the offset margin of the
	// last checkpoint. A cluster restored from the bucket would reuse some of their offsets.
	Outrun []Trouble `json:",omitempty"`
	// Search is the result of searching the node's log directories for records of leaderless partitions, or nil if the
	// node has not searched.
	Search *Search `json:",omitempty"`
	// Converting lists the partitions whose unclean election waits on this node for the continuous backup, and Converted
	// those that the node has elected that way within the last hour.
	// In Converted, Amount counts the transactions that were aborted although their outcome is unknown.
	Converting, Converted []Trouble `json:",omitempty"`
	// ConvertedPartitions names the partitions of Converted, which other nodes may have elected too.
	ConvertedPartitions []string `json:",omitempty"`
	// Replaceable names the topics in Offline that have an only replica whose log an unclean election could replace with
	// its continuous backup.
	Replaceable []string `json:",omitempty"`
	// Verified is the result of the node's last verification of the bucket.
	Verified Verified
	// Objects are the missing or corrupt objects that the node has found, and that are not repaired yet.
	Objects []DamagedObjects `json:",omitempty"`
	// The groups that the node coordinates and that have stopped consuming, or are stuck in a rebalance.
	StuckGroups, Rebalancing []Trouble
	// StreamsNotReady lists the streams groups that cannot run tasks, because topics are missing or have the wrong number
	// of partitions.
	StreamsNotReady []Trouble `json:",omitempty"`
	// OversizedGroups lists the groups whose state was too large to store. Reason is the setting of __consumer_offsets
	// that is too low, and Amount a sufficient value.
	OversizedGroups []Trouble `json:",omitempty"`

	// MetadataAge is the time since the node last heard from the controller. It is 0 if that time is below the broker
	// session timeout, if there has been no contact yet, or if the node is the controller.
	MetadataAge time.Duration
	// Followers lists the lagging followers of the partitions that the node leads. FetchFailures lists the node's own
	// failures as a follower.
	Followers     []Follower
	FetchFailures []FetchFailure
	// Partitions that the node leads and that have blocked clients for a while. Respectively, they reject writes, are not
	// loaded by their coordinator, or have an open transaction.
	Unavailable, Coordinators, OpenTransactions []Trouble
	// Tables are the node's exported tables that have a problem.
	Tables []Table `json:",omitempty"`
	// KeptForTables lists the partitions that the node leads and whose expired records stay until their table has them.
	KeptForTables []Trouble `json:",omitempty"`
	// HeldForTables lists the partitions that the node leads and whose compaction waits for their table.
	HeldForTables []Trouble `json:",omitempty"`
}

// Disk describes a log directory, or the metadata directory if that is on a separate volume.
type Disk struct {
	Path   string
	Failed bool
	Reason string // the operating system's error, if any
	// The volume's total, free and reserved space, in bytes. Total is 0 if the sizes are unknown. Appends are rejected
	// once Free drops to Reserve.
	Total, Free, Reserve int64
	// Evictable is the size of the uploaded segments that are deleted when the space is needed.
	Evictable int64
	// Growth is the sustained growth of disk usage in bytes per second, measured over the period Watched.
	Growth  float64
	Watched time.Duration
}

// Certificate is the expiry time of a listener's certificate.
type Certificate struct {
	Listener string
	EndsAt   time.Time
}

// Bucket is the state of a node's access to the object store.
type Bucket struct {
	Missing    bool   // the nodes have no shared bucket
	Superseded bool   // another cluster has taken over the bucket
	Wrong      bool   `json:",omitempty"` // the bucket lacks objects that the cluster has written
	Ahead      bool   `json:",omitempty"` // a cluster with another copy of this metadata has written to the bucket
	Evidence   string `json:",omitempty"` // why Superseded, Wrong or Ahead is set
	Error      string // why requests fail
	// CheckpointsLate is how long the node has failed to write its share of a checkpoint, or 0 if it is not overdue.
	CheckpointsLate time.Duration
	// DeletionsFailing is how long garbage collection has failed on the controller, and DeletionError its last error.
	DeletionsFailing time.Duration `json:",omitempty"`
	DeletionError    string        `json:",omitempty"`
}

// Verified is the result of a verification of the bucket, as run by `firn tier verify`.
type Verified struct {
	StartedAt int64 // Unix milliseconds; 0 if no verification has run
	// Whole is true if the verification finished and covered all topics. Depth is 0 if it only listed the objects, and
	// higher for more thorough checks.
	Whole bool
	Depth int
	Bad   []Trouble // objects that are missing or damaged
	Stray int       // number of objects in the bucket that belong to no partition
	// Metadata is the last comparison of the nodes' metadata, or nil.
	Metadata *command.Comparison `json:",omitempty"`
	// Earlier holds comparisons older than Metadata, each of which is still the latest result for some node.
	Earlier []command.Comparison `json:",omitempty"`
}

// Trouble describes a problem with one topic or group on a node.
type Trouble struct {
	Name  string
	Count int // number of affected partitions or objects
	// Total backlog in bytes or records; in Report.Outrun, the number of offsets at risk of reuse.
	Amount int64         `json:",omitempty"`
	For    time.Duration `json:",omitempty"` // how long the problem has lasted, in the longest case
	Reason string        `json:",omitempty"` // the cause or detail of one example case
	// Topic is set for a stuck group, and names one topic in which it is stuck.
	Topic string `json:",omitempty"`
}

// Sight reports which topic and group names a caller may see. Findings omit the remaining names but still count them,
// so that the health status does not depend on the caller.
type Sight struct {
	Topic, Group func(name string) bool
}
