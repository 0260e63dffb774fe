package rpc

// Kind identifies an RPC on the wire. It is a letter.
type Kind = byte

// The RPC kinds. Each has a row in Table. A new kind must take a letter that neither transport uses. Heartbeat and
// LogSizes share a letter only because they were released that way.
const (
	RegisterBroker Kind = 'R' // a broker joins the cluster
	Heartbeat      Kind = 'B' // a broker renews its session
	BrokerStatus   Kind = 'S' // a broker's own health and its unreachable peers
	AlterISR       Kind = 'I' // a leader requests ISR changes
	ReportLogEnds  Kind = 'T' // a restarted replica reports its log ends for an election
	OfflineLogs    Kind = 'Z' // the replicas that an unclean election must avoid
	DescribeQuorum Kind = 'Q' // the state of the metadata quorum
	Forward        Kind = 'F' // a client's request that the controller must serve
	Checkpoint     Kind = 'C' // a broker requests a bucket checkpoint or its check, or reports state for it
	BucketMarker   Kind = 'M' // the marker that proves that two nodes use the same bucket
	Garbage        Kind = 'G' // reports on or starts the garbage collection of the bucket
	Attachments    Kind = 'A' // attaches, detaches or describes other clusters
	Links          Kind = 'N' // creates, changes or describes cluster links
	LinkReports    Kind = 'n' // the progress of the linked partitions that a broker leads
	LinkGroups     Kind = 'o' // copies or describes a link's groups on a coordinator
	LinkProbe      Kind = 'O' // whether a broker reaches a link's source, and its free space
	Verification   Kind = 'V' // reports on or stops a node's verification of the bucket
	Health         Kind = 'H' // a node's health report
	Compaction     Kind = 'K' // reports on or starts the compaction of a broker's replicas
	Scrub          Kind = 's' // reports on or starts the check of a broker's sealed segments
	RetainedFrom   Kind = 'U' // the offsets below which retention would delete records
	Pack           Kind = 'P' // starts, stops or reports on the packing of a topic
	IndexCoverage  Kind = 'i' // how much of the partitions that a broker leads is indexed
	DropRemote     Kind = 'Y' // drops remote records to finish disabling tiered storage
	// Reads high watermarks or batches, or rolls segments, for an erasure.
	ErasureLogs      Kind = 'E'
	DamagedObjects   Kind = 'D' // notifies a replica of missing or corrupt objects
	ReplicaRecords   Kind = 'p' // the state and batches of a local log, to repair an object
	TableStatus      Kind = 'X' // the state of a table that a broker exports
	TableRead        Kind = 'x' // a Kafka request that a table export sends
	DeadLetters      Kind = 'q' // appends the dead letters of a share group
	LeaderLogs       Kind = 'L' // offsets and sizes of some partitions that a broker leads
	LogSizes         Kind = 'B' // offsets and sizes of all replicas of a broker
	OnBehalf         Kind = 'k' // a Kafka request made on behalf of an HTTP API user
	SurveyLogs       Kind = 'a' // offsets, sizes, uploads and timestamps of the logs that a broker leads
	SurveyGroups     Kind = 'h' // the groups that a broker coordinates
	SurveyShares     Kind = 'j' // a share group's in-flight records on a broker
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
	ChangeSchemas    Kind = 'w' // a write to the schema registry
	Backup           Kind = 'b' // a broker polls for its next step in creating a restore point
	BackupProtection Kind = 'v' // how far the newest restore point covers partitions
	TransactionEnds  Kind = 't' // how the transactions that were open in a restore point have ended
	WaitingElections Kind = 'z' // the unclean elections that a dedicated controller leaves to a broker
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
}

// Table returns all RPCs of both transports.
func Table() []Spec {
	return []Spec{
		{RegisterBroker, "RegisterBroker", ToController, Binary},
		{Heartbeat, "Heartbeat", ToController, Binary},
		{BrokerStatus, "BrokerStatus", ToController, Binary},
		{AlterISR, "AlterISR", ToController, Binary},
		{ReportLogEnds, "ReportLogEnds", ToController, Binary},
		{OfflineLogs, "OfflineLogs", ToController, Binary},
		{DescribeQuorum, "DescribeQuorum", ToController, Binary},
		{Forward, "Forward", ToController, Binary},
		{Checkpoint, "Checkpoint", ToController, Binary},
		{BucketMarker, "BucketMarker", ToController, Binary},
		{Garbage, "Garbage", ToController, Binary},
		{Attachments, "Attachments", ToController, JSON},
		{Links, "Links", ToController, JSON},
		{LinkReports, "LinkReports", ToBroker, Gob},
		{LinkGroups, "LinkGroups", ToBroker, Gob},
		{LinkProbe, "LinkProbe", ToBroker, Gob},
		{Verification, "Verification", ToBroker | ToController, JSON},
		{Health, "Health", ToBroker | ToController, JSON},
		{Compaction, "Compaction", ToBroker, JSON},
		{Scrub, "Scrub", ToBroker, JSON},
		{RetainedFrom, "RetainedFrom", ToBroker, JSON},
		{Pack, "Pack", ToBroker, JSON},
		{IndexCoverage, "IndexCoverage", ToBroker, JSON},
		{DropRemote, "DropRemote", ToBroker, JSON},
		{ErasureLogs, "ErasureLogs", ToBroker, Gob},
		{DamagedObjects, "DamagedObjects", ToBroker, Gob},
		{ReplicaRecords, "ReplicaRecords", ToBroker, Gob},
		{TableStatus, "TableStatus", ToBroker, JSON},
		{TableRead, "TableRead", ToBroker, Binary},
		{DeadLetters, "DeadLetters", ToBroker, Gob},
		{LeaderLogs, "LeaderLogs", ToBroker, JSON},
		{LogSizes, "LogSizes", ToBroker, JSON},
		{OnBehalf, "OnBehalf", ToBroker, Binary},
		{SurveyLogs, "SurveyLogs", ToBroker, Gob},
		{SurveyGroups, "SurveyGroups", ToBroker, Gob},
		{SurveyShares, "SurveyShares", ToBroker, Gob},
		{SurveyTimestamps, "SurveyTimestamps", ToBroker, Gob},
		{SurveyNode, "SurveyNode", ToBroker, Gob},
		{SurveyController, "SurveyController", ToController, Gob},
		{SurveyQuotas, "SurveyQuotas", ToBroker, Gob},
		{SurveyDenials, "SurveyDenials", ToBroker, Gob},
		{SurveyRisk, "SurveyRisk", ToBroker | ToController, Gob},
		{SealSegments, "SealSegments", ToBroker, Gob},
		{HurryUploads, "HurryUploads", ToBroker, Gob},
		{ReadSchemas, "ReadSchemas", ToBroker, JSON},
		{ChangeSchemas, "ChangeSchemas", ToBroker, Gob},
		{Backup, "Backup", ToController, Gob},
		{BackupProtection, "BackupProtection", ToController, Gob},
		{TransactionEnds, "TransactionEnds", ToBroker, Gob},
		{WaitingElections, "WaitingElections", ToController, Gob},
	}
}
