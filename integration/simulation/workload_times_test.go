//go:build integration

package simulation

import "time"

// timeLookups lists offsets by timestamp, and that of the largest timestamp. No committed record may be passed over.
func timeLookups(a *actor) {
	a.work(func(a *actor) {
		client := a.rawClient()
		defer client.Close()
		for ; !a.over(); time.Sleep(upTo(a.random, 600*time.Millisecond)) {
			p, asked := oneOf(a.random, a.sharedPartitions()...), time.Now()
			wanted := asked.Add(-upTo(a.random, oneOf(a.random, 3*time.Second, 30*time.Second))).UnixMilli()
			if a.random.IntN(3) == 0 {
				wanted = largestTimestamp
			}
			if offset, epoch, err := client.listOffset(p, wanted); err == nil {
				a.tracef("timestamp %d is at offset %d of %v", wanted, offset, p)
				a.sampleReplicas()
				p.judgeLookup(a, wanted, offset, epoch, asked)
			}
		}
	})
}

// judgeLookup compares the result of a lookup, which is −1 if it found nothing, with what was committed before it.
func (p *partition) judgeLookup(a *actor, wanted, found int64, epoch int32, asked time.Time) {
	p.model.mu.Lock()
	defer p.model.mu.Unlock()
	if a.excuse("replaced-leader", epoch < int32(p.spec.Epoch)) {
		return
	}
	var hit *fact
	if found >= 0 {
		hit = p.factAt(found)
	}
	// The leader may have had another record at an offset than the ledger has.
	differs := func(f *fact) bool { return f != nil && (p.lost(f.offset, f.at) || p.lost(f.offset, asked)) }
	if hit != nil && hit.timestamp < wanted {
		p.model.suspect(a, "lost-lookup", func() bool { return differs(hit) },
			"timestamp %d is listed at offset %d of %v, which has %d", wanted, found, p, hit.timestamp)
	}
	for _, f := range p.factsIn(p.removable, anyOffset) {
		if f.control || !f.noted.Before(asked) || p.mayBeCompacted(f.offset) ||
			f.transaction != nil && p.wasCompactedSince(f.sent()) {
			continue
		}
		if wanted == largestTimestamp && hit != nil && f.timestamp > hit.timestamp ||
			wanted >= 0 && f.timestamp >= wanted && (found < 0 || f.offset < found) {
			p.model.suspect(a, "lost-lookup", func() bool { return differs(hit) || differs(f) },
				"timestamp %d is listed at offset %d of %v, but offset %d has %d", wanted, found, p, f.offset,
				f.timestamp)
		}
	}
}
