package feature

// Name is the name of the Kafka feature (KIP-584) whose value is firn's feature level.
const Name = "firn.version"

// Lowest is the lowest feature level at which a node serves. Older metadata is raised to it before any log is opened,
// so only the readers of stored data meet lower levels.
const Lowest = 12

// Newest is the highest feature level that this release supports. Release 0.8 does not support it. Each of its features
// is a constant below.
const Newest = 13

// BrokerElections lets an unclean election read the outcomes of transactions from __transaction_state, whose high
// watermarks restore points then have. A broker also holds the elections that a dedicated controller has begun.
const BrokerElections = 13

// TombstonesWait means that every broker keeps the tombstones that a managed table lacks, so that its export can rely
// on that.
const TombstonesWait = 13
