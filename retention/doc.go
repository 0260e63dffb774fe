// Package retention deletes old records by time, by size and by log start offset: from the whole log, or only from the
// local disk if tiered storage has a copy. The policy consists of pure functions, and Enforcer is the loop that applies
// it. A node runs it, and node/upkeep provides the logs. The package never touches files, the metastore or the bucket
// itself.
package retention
