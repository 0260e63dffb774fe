package epochs

import "github.com/firnlog/firn/internal/kafka"

// Margin is what a restore, a quorum recovery and a link's promotion add to the highest leader epoch that they find.
// Elections that they do not know of may have used later ones. Clients ignore metadata with an epoch below theirs, and
// two logs that used the same epoch could not find where they diverge.
const Margin = 1000

// SkipsMargin reports whether a log was restored, recovered or promoted between two epochs that it has.
func SkipsMargin(before, after kafka.LeaderEpoch) bool { return after-before >= Margin }

// FollowsRestore is SkipsMargin for an earlier epoch that a reader remembers. The restore may have lost that one, and
// added the margin to a lower one.
func FollowsRestore(seen, after kafka.LeaderEpoch) bool { return after >= seen+Margin/2 }
