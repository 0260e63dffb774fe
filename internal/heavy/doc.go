// Package heavy is the one budget of a node for work that no live request waits for: replay, catch-up, cleaning,
// uploads, merges, verification and the removal of files.
//
// Such work goes in steps, and between two steps everything else goes first that can run. While there is live traffic
// the steps are small and take turns at the disk; without any they are large and cost next to nothing. Most work gets
// its steps from the files and connections that it is handed (Budget.FS, Budget.File, Budget.Conn).
//
// The package never refuses work and bounds no rate: that is internal/limit.
package heavy
