package coordinator

import (
	"context"
	"fmt"
)

// recallBytes is the target size of a batch of recovered records, below the batch limit of the internal topics.
const recallBytes = 256 << 10

// detectLoss sets s.lost if a leader's journal may have lost its records, and Options.Recall can restore them. That is
// the case if the journal is empty and there is no stored view that matches it (viewed is false).
func (s *Shard) detectLoss(bounds Bounds, viewed bool) {
	if s.role == leader && !viewed && bounds.Start == bounds.End && s.runtime.options.Recall != nil {
		s.lost = true
	}
}

// recall refills a journal that may have been lost with the records from Options.Recall, before the shard serves.
func (s *Shard) recall(ctx context.Context) error {
	if !s.lost {
		return nil
	}
	var records []Record
	// In the first leader epoch, or on a replica that was always in sync, an empty journal means that nothing was ever
	// committed.
	if s.epoch > 0 && !s.journal.Bounds().AlwaysInSync {
		var err error
		if records, err = s.runtime.options.Recall(ctx, s.partition); err != nil {
			return fmt.Errorf("read the checkpointed state of an empty coordinator partition: %w", err)
		}
	}
	for from, size := 0, 0; from < len(records); size = 0 {
		to := from
		for ; to < len(records) && size < recallBytes; to++ {
			size += len(records[to].Key) + len(records[to].Value)
		}
		if _, err := s.journal.Append(nil, records[from:to]); err != nil {
			return fmt.Errorf("write the checkpointed state to a lost coordinator partition: %w", err)
		}
		from = to
	}
	if len(records) > 0 {
		s.logger.Warn("restored a lost coordinator partition from the checkpoint", "records", len(records))
	}
	s.lost = false
	return s.view.begin(s.journal.Bounds().Start) // a stored view prevents another recall
}

// markIntact appends Options.Placeholder to an empty, replicated journal that is known not to have lost records. Only
// this broker's view records that fact. Without the placeholder, another leader would suspect a loss and wait for
// Options.Recall, which needs the bucket.
func (s *Shard) markIntact() {
	if s.role != leader || s.runtime.options.Recall == nil || s.view.applied > s.journal.Bounds().Start {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if bounds := s.journal.Bounds(); bounds.Replicated && bounds.Start == bounds.End {
		if _, err := s.Append(nil, s.runtime.options.Placeholder); err != nil { // retried when the ISR changes
			s.logger.Debug("failed to append the placeholder record", "err", err)
		}
	}
}
