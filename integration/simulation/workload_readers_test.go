//go:build integration

package simulation

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// tailReader follows all partitions, so that records that were not acknowledged also count once they are committed.
func tailReader(a *actor) { a.work(func(a *actor) { followTails(a, false, false) }) }

// committedReader does the same with read_committed.
func committedReader(a *actor) { a.work(func(a *actor) { followTails(a, true, false) }) }

// followerReader reads from any replica that is in sync.
func followerReader(a *actor) {
	a.work(func(a *actor) { followTails(a, a.random.IntN(2) == 0, true) })
}

func followTails(a *actor, committedOnly, anyReplica bool) {
	client := a.rawClient()
	defer client.Close()
	positions := map[*partition]int64{}
	for ; !a.over(); time.Sleep(upTo(a.random, 400*time.Millisecond)) {
		p := oneOf(a.random, a.sharedPartitions()...)
		got, err := client.fetch(a, p, positions[p], committedOnly, anyReplica)
		if err == nil {
			p.judgeLogStart(a, got.logStart, "in a fetch response")
			p.judge(a, got.contents)
			positions[p] = got.end
		} else if errors.Is(err, kerr.OffsetOutOfRange) {
			if start, _, err := client.listOffset(p, earliestOffset); err == nil {
				positions[p] = start
			}
		}
	}
}

// historyReader reads whole partitions again and again, preferably those that have a new leader.
func historyReader(a *actor) {
	a.work(func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		epochs := map[*partition]int32{}
		for ; !a.over(); time.Sleep(upTo(a.random, 500*time.Millisecond)) {
			p := oneOf(a.random, a.sharedPartitions()...)
			_, epoch, err := client.listOffset(p, earliestOffset)
			if err != nil || epoch == epochs[p] && a.random.IntN(8) > 0 {
				continue
			}
			if all, err := client.scan(a, p, a.random.IntN(2) == 0); err == nil {
				epochs[p] = epoch
				p.judgeLogStart(a, all.start, "for a reader")
				p.judge(a, all)
				p.judgeKeys(a, all)
			}
		}
	})
}
