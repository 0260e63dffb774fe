package feature

// Name is the name of the Kafka feature (KIP-584) whose value is firn's feature level.
const Name = "firn.version"

// Lowest is the lowest feature level at which a node serves. Older metadata is raised to it before any log is opened,
// so only the readers of stored data meet lower levels.
const Lowest = 11

// The features that feature level 1 enables.
const (
	Cluster = 1 // the formats and RPCs of a cluster with more than one node
)

// The features that feature level 2 enables.
const (
	BrokerStatus      = 2 // brokers report their health, and unhealthy ones give up leadership
	PublishedSettings = 2 // brokers that support this feature level publish their static settings in the metadata
	NoDowngrade       = 2 // the feature level can no longer be lowered
)

// The features that feature level 3 enables.
const (
	Undo      = 3 // deleted topics and records can be brought back
	LegalHold = 3 // a topic can be protected from everything that removes records
	Packing   = 3 // the chunks of remote segments are compressed
	// The health report of a single node mentions only the safety fixes of this feature level and above.
	SingleNodeFixes = 3
)

// The features that feature level 4 enables.
const (
	ManagedTables = 4 // the cluster maintains Iceberg tables
)

// The features that feature level 5 enables.
const (
	SchemaRegistry = 5 // the schema registry accepts writes
)

// The features that feature level 6 enables.
const (
	ReadReplicas = 6 // a cluster can attach the bucket of another
	Erasure      = 6 // the records of given keys can be erased
)

// The features that feature level 7 enables.
const (
	Kafka44APIs   = 7 // the API versions and features of Kafka 4.4 are advertised
	ShareGroups   = 7 // the records and APIs of share groups
	StreamsGroups = 7 // the records and APIs of streams groups
)

// The features that feature level 8 enables.
const (
	ClusterLinks = 8 // topics are copied from another cluster
)

// The features that feature level 9 enables.
const (
	CompactionHoldCheck  = 9 // a legal hold also rejects a compaction that is about to commit
	UndoFence            = 9 // a delayed deletion request cannot delete a topic again after an undo
	OwnerGenerations     = 9 // a clone of the cluster cannot replace the checkpoints in the bucket
	MetadataDigests      = 9 // nodes compare their metadata
	OfflineLogReports    = 9 // an unclean election avoids replicas whose logs are offline
	UploadRenewal        = 9 // a slow upload extends its deadline instead of starting again
	PartialUploads       = 9 // the intact batches of a corrupt segment are uploaded
	DropRemoteRecords    = 9 // `firn tier drop` can delete the records that block disabling tiered storage
	StoredLogStart       = 9 // the metadata has the log start offsets of untiered partitions
	Watermarks           = 9 // metadata checkpoints record how far each partition had been written
	OffsetCeilings       = 9 // new records do not get the offsets of lost ones
	CheckpointedSettings = 9 // metadata checkpoints include the retention settings from the brokers' configuration files
	// A link can skip offsets that its source has deleted, even if the copy still has hidden records.
	LinkGaps = 9
	// A link commits a group's offsets only after it has copied the records that the group produced.
	LinkOffsetOrder = 9
	TableOptions    = 9 // managed tables accept more options, such as column types and compression
)

// The features that feature level 10 enables.
const (
	Backup               = 10 // the continuous backup
	GuardedRestore       = 10 // a restore detects a running cluster, and can be undone
	CheckpointResharding = 10 // the number of shards in a metadata checkpoint scales with the number of partitions
	TimedShardIDs        = 10 // the ids of checkpoint shards sort by time
	TimeBounds           = 10 // remote segments record the bounds of their records' timestamps
	ProducerTimes        = 10 // logs store when each producer last wrote
	EmptySegmentAge      = 10 // a segment that compaction has emptied does not extend the undo period
)

// The features that feature level 11 enables.
const (
	// The transaction markers of `firn import` and `firn replay` take the timestamps of their records.
	ImportMarkerTimes = 11
	// Managed tables can leave out fields.
	ExcludedFields = 11
	// All nodes obey firn.export.paused. A drill sets it at any level, because it restores the buckets of older releases.
	PausedExports = 11
	// The metadata and its checkpoints store the predecessors, and checkpoints the topics whose deletion is final.
	Inheritance = 11
	// A new cluster enables the continuous backup, and checkpoints record its interval from the configuration files.
	BackupByDefault = 11
	// Remote segments are indexed by key and header.
	Index = 11
	// A restore stores its choice and its result in the bucket.
	RestoreRecord = 11
	// Restore points record which records were removed for good, and a restore turns their segments into garbage.
	RemovalsInPoints = 11
	// Restore points record the offsets at which an undo or a quorum recovery has capped committed offsets.
	CapsInPoints = 11
	// The metadata records where the managed tables of each topic are.
	TableLocations = 11
	// A topic can name the schema registry context of its managed table.
	TableContexts = 11
	// A remote segment records how far the compaction that wrote it may have read.
	RemoteCompactedEnd = 11
	// The surviving records of a damaged object are uploaded again, and the object stays in the bucket.
	PartialRepair = 11
)

// The features of feature level 12, which is not released yet.
const (
	// Defaults that the nodes must agree on apply once all brokers support this level, whether or not it is raised.
	SafeDefaults = 12
	// The tier state records which hidden records stay until the topic's managed table has them.
	HiddenForTables = 12
	// An unclean election after the loss of a disk sets a ceiling, so that no offset is reused.
	ElectionCeilings = 12
)
