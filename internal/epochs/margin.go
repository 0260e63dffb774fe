package epochs

import "github.com/firnlog/firn/internal/kafka"

// Margin is the amount that a restore, a quorum recovery or a link's promotion adds to the highest known leader epoch,
// to skip epochs that elections in the lost metadata may have used. Reusing such an epoch is unsafe: clients ignore
// metadata with a lower epoch than they have seen, and two logs with the same epoch could not find where they diverge.
const Margin = 1000

// SkipsMargin reports whether two successive epochs of a log are at least Margin apart, which indicates a restore, a
// quorum recovery or a link's promotion between them.
func SkipsMargin(before, after kafka.LeaderEpoch) bool { return after-before >= Margin }

// FollowsRestore reports whether the jump from seen, an epoch that a reader remembers, to after is large enough to
// indicate a restore. It requires only half of Margin, because the restore may have lost the epoch seen and added
// Margin to a lower one.
func FollowsRestore(seen, after kafka.LeaderEpoch) bool { return after >= seen+Margin/2 }
