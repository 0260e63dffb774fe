// Package retention deletes old records by time, by size and by log start offset: from the whole log, or only from the
// local disk if tiered storage has a copy. It also evicts such copies from disks that are short of space. The policies
// are pure functions, and Enforcer and Evictor are the loops that apply them. A node runs both, and node/upkeep
// provides the logs. The package never touches files, the metastore or the bucket itself.
package retention
