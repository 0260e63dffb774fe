// Package heavy schedules a node's background work, which no live request waits for: replay, catch-up, compaction,
// uploads, merges, verification and file deletion.
//
// Background work runs in steps and yields to all other runnable goroutines between them. Under live traffic the steps
// are small and take turns at the disk. Without it they are large and cost almost nothing. Most work gets its steps
// from the files and connections that it is given (Budget.FS, Budget.File, Budget.Conn).
//
// The package never rejects work and limits no rate: see internal/limit.
package heavy
