//go:build integration

package simulation

import "slices"

// gap is the offsets that a partition skips after a restore, a lossy undo, a quorum recovery, the loss of a
// disk or the return of an only replica with a shorter log. There may be billions.
type gap struct {
	from int64 // the highest end of a log below it so far
	to   int64
}

// followCeiling notes the offset that the metadata announces for the next batch, if the guarantees allow a gap.
func (h *history) followCeiling() {
	tier := h.spec.Tier
	if tier == nil || tier.Ceiling == 0 || h.endsGap(tier.Ceiling) {
		return
	}
	shorter := h.mayHaveReturnedShorter()
	if !h.mayHaveGap && !h.awaitsBackup() && !shorter {
		return
	}
	h.mayHaveGap = true
	h.gaps = append(h.gaps, gap{from: max(tier.End, h.highestEnd, h.end()), to: tier.Ceiling})
	for _, l := range h.losses {
		// Nothing was appended since these losses, so all their offsets are skipped.
		l.skipsOffsets = l.skipsOffsets || shorter && !h.linked && !l.permitted.Before(h.served)
		if l.skipsOffsets && l.to == 0 {
			l.to = tier.Ceiling
		}
	}
}

// mayHaveReturnedShorter reports whether a partition's only replica is on a broker that may have found a log shorter
// than its backup. That broker raises the ceilings of all its only replicas before they serve.
func (h *history) mayHaveReturnedShorter() bool {
	return len(h.spec.Replicas) == 1 && h.model.shortened[h.spec.Replicas[0]]
}

func (h *history) endsGap(offset int64) bool {
	return slices.ContainsFunc(h.gaps, func(g gap) bool { return g.to == offset })
}

// sampleGaps takes the end offset of a replica.
func (h *history) sampleGaps(end int64) {
	for i, g := range h.gaps {
		if end < g.to {
			h.gaps[i].from = max(g.from, end)
		}
	}
}

// beforeGap returns an upper bound of the end of the records below an offset.
func (h *history) beforeGap(offset int64) int64 {
	const unseen = 8 // markers, which may have been appended between two samples
	for _, g := range h.gaps {
		if g.to == offset {
			return min(offset, g.from+unseen)
		}
	}
	return offset
}

// allowGaps tells the model that any partition may skip offsets from now on.
func (s *simulation) allowGaps() {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	for _, h := range s.model.histories {
		h.mayHaveGap = true
	}
}

// mayResumeAt returns a test for the offsets at which the batches of a partition may continue after a gap.
func (a *actor) mayResumeAt(p placed) func(offset int64) bool {
	deleted := a.deletedAtSource(p)
	return func(offset int64) bool {
		if a.excuse("link-gap", offset <= deleted) {
			return true
		}
		a.model.mu.Lock()
		defer a.model.mu.Unlock()
		return a.excuse("offset-gap", a.model.historyByID[p.id].endsGap(offset))
	}
}
