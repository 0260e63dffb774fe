//go:build integration

package simulation

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// undoLimit is what a topic's settings say about undo.
type undoLimit struct {
	tiered bool
	ms     int64 // −1 for the cluster's default
}

func undoLimitOf(topic image.TopicInfo) undoLimit {
	limit := undoLimit{settings.IsTiered(topic.Configs), -1}
	if own, err := strconv.ParseInt(topic.Configs[settings.UndoMs], 10, 64); err == nil {
		limit.ms = own
	} else if strings.HasSuffix(topic.Name, "-repartition") {
		limit.ms = 0
	}
	return limit
}

// undoLimits has each limit that a topic has had, with the highest metadata index at which it was seen.
type undoLimits map[undoLimit]uint64

func (l undoLimits) with(limit undoLimit, index uint64) undoLimits {
	if l == nil {
		l = undoLimits{}
	}
	l[limit] = max(l[limit], index)
	return l
}

// areDefault reports whether the topic has always been tiered, without a limit of its own.
func (l undoLimits) areDefault() bool {
	_, found := l[undoLimit{true, -1}]
	return found && len(l) == 1
}

// possibleWait is what all limits that a leader may act on have in common.
type possibleWait struct {
	hides        bool
	minMs, maxMs int64
}

// waitSince covers the limits from a leader's election on, because it knows the metadata of that time, but may be late
// to learn of changes. Records that were hidden under an earlier limit keep their wait.
func (l undoLimits) waitSince(election change, defaultLimit, grace time.Duration) possibleWait {
	shortest, longest := int64(math.MaxInt64), int64(0)
	for limit, seen := range l.with(election.limit, election.index) {
		ms := limit.ms
		if ms < 0 {
			ms = defaultLimit.Milliseconds()
		}
		longest = max(longest, ms)
		if !limit.tiered {
			ms = 0
		}
		if seen >= election.index {
			shortest = min(shortest, ms)
		}
	}
	return possibleWait{hides: shortest > 0, minMs: min(shortest, grace.Milliseconds()), maxMs: longest}
}
