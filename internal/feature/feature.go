package feature

// Name is the name of the Kafka feature (KIP-584) whose value is firn's feature level.
const Name = "firn.version"

// Lowest is the lowest feature level at which a node serves. Older metadata is raised to it before any log is opened,
// so only the readers of stored data meet lower levels.
const Lowest = 11

// The features of feature level 12, which release 0.7 does not support.
const (
	// Defaults that the nodes must agree on apply once all brokers support this level, whether or not it is raised.
	SafeDefaults = 12
	// The tier state records which hidden records stay until the topic's managed table has them.
	HiddenForTables = 12
	// An unclean election after the loss of a disk sets a ceiling, so that no offset is reused.
	ElectionCeilings = 12
	// The metadata keeps the outcomes of transactions for the last uploads of a deleted topic.
	SavedOutcomes = 12
	// Chunks of remote segments can be stored in columns, and firn.remote.pack can name a codec.
	Columns = 12
	// The state database has a key that a single node of an older release rejects.
	LevelGuard = 12
	// The key list of an erasure by offset has fingerprints of its records, which select among a table's rows.
	ErasureFingerprints = 12
	// firn.index may name fields of the value, whose indexes have format version 2.
	FieldIndexes = 12
	// An erasure and its key list name the fields and headers whose values it removes.
	ErasureTerms = 12
	// Log directories have a journal, and brokers without a rack are one failure domain.
	Journal = 12
)
