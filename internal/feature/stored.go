package feature

// The levels up to Lowest that the readers of stored data must tell apart. The state machine replays old Raft entries
// with their original results, and a restore must know what an old checkpoint lacks. No other code may use them, which
// a test in internal/testing/lint checks.
const (
	Cluster          = 1  // the metadata can describe more than one node
	NoDowngrade      = 2  // the feature level can no longer be lowered
	Undo             = 3  // deleted topics and records can be brought back
	LegalHold        = 3  // a topic can be protected from everything that removes records
	SchemaRegistry   = 5  // the schema registry accepts writes
	Watermarks       = 9  // metadata checkpoints record how far each partition had been written
	OffsetCeilings   = 9  // new records do not get the offsets of lost ones
	LinkGaps         = 9  // a link can skip offsets that its source has deleted, even if the copy has hidden records
	Backup           = 10 // the bucket can have restore points of the continuous backup
	GuardedRestore   = 10 // metadata checkpoints record the addresses of the brokers
	EmptySegmentAge  = 10 // a segment that compaction has emptied does not extend the undo period
	Inheritance      = 11 // the metadata stores the predecessors
	RemovalsInPoints = 11 // a restore turns the segments of records that were removed for good into garbage
	TableLocations   = 11 // the metadata records where the managed tables of each topic are
	LevelGuard       = 12 // the state database has a key that a single node of an older release rejects
	Journal          = 12 // brokers without a rack are one failure domain
)
