//go:build integration

package simulation

import "time"

// watchEnds lists the latest offsets again and again. That of the current leader is above every committed record, and
// goes back only where a replaced leader responds.
func watchEnds(a *actor) {
	type listed struct {
		offset int64
		epoch  int32
		asked  time.Time
	}
	a.work(func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		seen := map[*partition]listed{}
		for ; !a.over(); time.Sleep(upTo(a.random, 300*time.Millisecond)) {
			p, asked := oneOf(a.random, a.sharedPartitions()...), time.Now()
			offset, epoch, err := client.listOffset(p, latestOffset)
			last := seen[p]
			if err != nil || a.excuse("replaced-leader", epoch < last.epoch) {
				continue
			}
			seen[p] = listed{offset, epoch, asked}
			a.model.mu.Lock()
			current := epoch >= int32(p.spec.Epoch)
			if offset < last.offset {
				a.model.suspect(a, "lost-record", func() bool { return p.lost(offset, last.asked) },
					"%v ended at %d in epoch %d, and ends at %d in epoch %d", p, last.offset, last.epoch, offset, epoch)
			}
			a.model.mu.Unlock()
			if !a.excuse("replaced-leader", !current) {
				p.judgeEnd(a, offset, asked)
			}
		}
	})
}
