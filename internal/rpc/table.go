package rpc

// Kind identifies an RPC on the wire. It is a letter.
type Kind = byte

// The RPC kinds. Each has a row in Table. A new kind must take a letter that neither transport uses. Heartbeat and
// LogSizes share a letter only because they were released that way.
const (
	RegisterBroker Kind = 'R' // a broker joins the cluster
	Heartbeat      Kind = 'B' // a broker renews its session
	BrokerStatus   Kind = 'S' // a broker's own health and its unreachable peers; needs feature level 2
	AlterISR       Kind = 'I' // a leader requests ISR changes
	ReportLogEnds  Kind = 'T' // a restarted replica reports its log ends for an election
	OfflineLogs    Kind = 'Z' // the replicas that an unclean election must avoid; needs feature level 9
	DescribeQuorum Kind = 'Q' // the state of the metadata quorum
	Forward        Kind = 'F' // a client's request that the controller must serve
	Checkpoint     Kind = 'C' // a broker requests a bucket checkpoint or its check, or reports state for it
	BucketMarker   Kind = 'M' // the marker that proves that two nodes use the same bucket
	Garbage        Kind = 'G' // reports on or starts the garbage collection of the bucket
	Attachments    Kind = 'A' // attaches, detaches or describes other clusters; needs feature level 6
	Links          Kind = 'N' // creates, changes or describes cluster links; needs feature level 8
	LinkReports    Kind = 'n' // the progress of the linked partitions that a broker leads; needs feature level 8
	LinkGroups     Kind = 'o' // copies or describes a link's groups on a coordinator; needs feature level 8
	LinkProbe      Kind = 'O' // whether a broker reaches a link's source, and its free space; needs feature level 8
	Verification   Kind = 'V' // reports on or stops a node's verification of the bucket
	Health         Kind = 'H' // a node's health report
	Compaction     Kind = 'K' // reports on or starts the compaction of a broker's replicas
	Scrub          Kind = 's' // reports on or starts the check of a broker's sealed segments
	RetainedFrom   Kind = 'U' // the offsets below which retention would delete records; needs feature level 3
	Pack           Kind = 'P' // starts, stops or reports on the packing of a topic; needs feature level 3
	IndexCoverage  Kind = 'i' // how much of the partitions that a broker leads is indexed; needs feature level 11
	DropRemote     Kind = 'Y' // drops remote records to finish disabling tiered storage; needs feature level 9
	// Reads high watermarks or batches, or rolls segments, for an erasure; needs feature level 6.
	ErasureLogs      Kind = 'E'
	DamagedObjects   Kind = 'D' // notifies a replica of missing or corrupt objects
	ReplicaRecords   Kind = 'p' // the state and batches of a local log, to repair an object
	TableStatus      Kind = 'X' // the state of a table that a broker exports; needs feature level 4
	TableRead        Kind = 'x' // a Kafka request that a table export sends; needs feature level 4
	DeadLetters      Kind = 'q' // appends the dead letters of a share group; needs feature level 7
	LeaderLogs       Kind = 'L' // offsets and sizes of some partitions that a broker leads
	LogSizes         Kind = 'B' // offsets and sizes of all replicas of a broker
	OnBehalf         Kind = 'k' // a Kafka request made on behalf of an HTTP API user
	SurveyLogs       Kind = 'a' // offsets, sizes, uploads and timestamps of the logs that a broker leads
	SurveyGroups     Kind = 'h' // the groups that a broker coordinates
	SurveyShares     Kind = 'j' // a share group's in-flight records on a broker; needs feature level 7
	SurveyTimestamps Kind = 'c' // the timestamps at some offsets
	SurveyNode       Kind = 'd' // a broker's disks and traffic
	SurveyController Kind = 'W' // a dedicated controller's use of the object store
	SurveyQuotas     Kind = 'e' // the use of client quotas
	SurveyDenials    Kind = 'f' // the latest authorization failures
	// The data that a restore would lose in the partitions that a broker leads, and the controller's newest restore point.
	SurveyRisk       Kind = 'u'
	SealSegments     Kind = 'g' // rolls the active segments of a topic
	HurryUploads     Kind = 'y' // a replica requests urgent uploads, so that it can evict local segments
	ReadSchemas      Kind = 'r' // committed records of _schemas, from its leader
	ChangeSchemas    Kind = 'w' // a write to the schema registry; needs feature level 5
	Backup           Kind = 'b' // a broker polls for its next step in creating a restore point; needs feature level 10
	BackupProtection Kind = 'v' // how far the newest restore point covers partitions; needs feature level 10
)

// Transport is a bit set of the transports over which an RPC can be sent.
type Transport uint8

// The transports.
const (
	ToBroker     Transport = 1 << iota // sent with the Brokers interface, over the inter-broker listener
	ToController                       // sent with metastore.Store.Ask, over the controller listener
)

// Encoding is the format of a request and its response.
type Encoding uint8

// The encodings. JSON and Gob match fields by name, so a release may add fields, but must not rename them.
const (
	Binary Encoding = iota // defined by the package that serves the kind
	JSON
	Gob // preserves strings that are not UTF-8
)

// Spec describes an RPC.
type Spec struct {
	Kind      Kind
	Name      string
	Transport Transport
	Encoding  Encoding
	Since     string // the first release that serves it
}

// Table returns all RPCs of both transports.
func Table() []Spec {
	return []Spec{
		{RegisterBroker, "RegisterBroker", ToController, Binary, "0.3"},
		{Heartbeat, "Heartbeat", ToController, Binary, "0.3"},
		{BrokerStatus, "BrokerStatus", ToController, Binary, "0.4"},
		{AlterISR, "AlterISR", ToController, Binary, "0.3"},
		{ReportLogEnds, "ReportLogEnds", ToController, Binary, "0.3"},
		{OfflineLogs, "OfflineLogs", ToController, Binary, "0.5"},
		{DescribeQuorum, "DescribeQuorum", ToController, Binary, "0.3"},
		{Forward, "Forward", ToController, Binary, "0.3"},
		{Checkpoint, "Checkpoint", ToController, Binary, "0.3"},
		{BucketMarker, "BucketMarker", ToController, Binary, "0.3"},
		{Garbage, "Garbage", ToController, Binary, "0.3"},
		{Attachments, "Attachments", ToController, JSON, "0.4"},
		{Links, "Links", ToController, JSON, "0.4"},
		{LinkReports, "LinkReports", ToBroker, Gob, "0.4"},
		{LinkGroups, "LinkGroups", ToBroker, Gob, "0.4"},
		{LinkProbe, "LinkProbe", ToBroker, Gob, "0.4"},
		{Verification, "Verification", ToBroker | ToController, JSON, "0.3"},
		{Health, "Health", ToBroker | ToController, JSON, "0.3"},
		{Compaction, "Compaction", ToBroker, JSON, "0.3"},
		{Scrub, "Scrub", ToBroker, JSON, "0.6"},
		{RetainedFrom, "RetainedFrom", ToBroker, JSON, "0.4"},
		{Pack, "Pack", ToBroker, JSON, "0.4"},
		{IndexCoverage, "IndexCoverage", ToBroker, JSON, "0.7"},
		{DropRemote, "DropRemote", ToBroker, JSON, "0.5"},
		{ErasureLogs, "ErasureLogs", ToBroker, Gob, "0.4"},
		{DamagedObjects, "DamagedObjects", ToBroker, Gob, "0.6"},
		{ReplicaRecords, "ReplicaRecords", ToBroker, Gob, "0.6"},
		{TableStatus, "TableStatus", ToBroker, JSON, "0.4"},
		{TableRead, "TableRead", ToBroker, Binary, "0.4"},
		{DeadLetters, "DeadLetters", ToBroker, Gob, "0.4"},
		{LeaderLogs, "LeaderLogs", ToBroker, JSON, "0.3"},
		{LogSizes, "LogSizes", ToBroker, JSON, "0.3"},
		{OnBehalf, "OnBehalf", ToBroker, Binary, "0.3"},
		{SurveyLogs, "SurveyLogs", ToBroker, Gob, "0.3"},
		{SurveyGroups, "SurveyGroups", ToBroker, Gob, "0.3"},
		{SurveyShares, "SurveyShares", ToBroker, Gob, "0.4"},
		{SurveyTimestamps, "SurveyTimestamps", ToBroker, Gob, "0.3"},
		{SurveyNode, "SurveyNode", ToBroker, Gob, "0.3"},
		{SurveyController, "SurveyController", ToController, Gob, "0.7"},
		{SurveyQuotas, "SurveyQuotas", ToBroker, Gob, "0.3"},
		{SurveyDenials, "SurveyDenials", ToBroker, Gob, "0.3"},
		{SurveyRisk, "SurveyRisk", ToBroker | ToController, Gob, "0.6"},
		{SealSegments, "SealSegments", ToBroker, Gob, "0.3"},
		{HurryUploads, "HurryUploads", ToBroker, Gob, "0.6"},
		{ReadSchemas, "ReadSchemas", ToBroker, JSON, "0.4"},
		{ChangeSchemas, "ChangeSchemas", ToBroker, Gob, "0.4"},
		{Backup, "Backup", ToController, Gob, "0.6"},
		{BackupProtection, "BackupProtection", ToController, Gob, "0.6"},
	}
}
