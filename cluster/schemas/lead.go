package schemas

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
)

// maxBatchRecords limits the records per batch, so that the tombstones for a subject with many versions are split into
// batches below maxMessageBytes. Any other change fits in one batch.
const maxBatchRecords = 2000

var errOtherWriter = errors.New("another client is writing to " + settings.RegistryTopic)

// serveChange handles changeRPC on the leader of _schemas. It validates a change and appends its records, both within
// one leader epoch.
func (s *Service) serveChange(ctx context.Context, change registry.Change) (changeResponse, error) {
	leave, err := s.enterSubject(ctx, change.Subject)
	if err != nil {
		return changeResponse{Retry: "earlier changes of the subject are still in progress"}, nil
	}
	defer leave()
	draft, err := s.draft(ctx, change)
	if rejected, ok := errors.AsType[*registry.Error](err); ok {
		return changeResponse{Rejected: rejected}, nil
	} else if err != nil {
		return changeResponse{Retry: err.Error()}, nil
	}
	defer draft.Close()
	if err := s.writing.Enter(ctx); err != nil {
		return changeResponse{Retry: "earlier changes are still in progress"}, nil
	}
	defer s.writing.Leave()
	partition, err := s.options.Replicas.Partition(kafka.TopicPartition{Topic: settings.RegistryTopic})
	if err != nil {
		return changeResponse{Retry: err.Error()}, nil
	}
	journal := partition.Journal()
	decision, end, err := s.decide(ctx, journal, draft)
	if rejected, ok := errors.AsType[*registry.Error](err); ok {
		// Confirm that this broker is still the leader before rejecting the change. A committed append would prove that, but
		// a rejection appends nothing.
		if err = errors.Join(s.confirm(ctx), s.awaitCommit(ctx, journal, end)); err == nil {
			return changeResponse{Rejected: rejected}, nil
		}
	}
	if err != nil {
		return changeResponse{Retry: err.Error()}, nil
	}
	decision.Result.Changed = len(decision.Records) > 0
	return changeResponse{Result: decision.Result}, s.append(ctx, journal, end, decision.Records)
}

// decide reads the log to its end, and returns the records to append for a draft, along with that end offset. It
// reserves any new schema id in the metadata before returning.
func (s *Service) decide(ctx context.Context, journal replica.Journal, draft *registry.Draft) (
	decision registry.Decision, end int64, err error,
) {
	end = journal.AwaitTarget()
	if err := s.checkWritable(); err != nil {
		return decision, end, err
	}
	hidden := journal.HiddenEnd() > 0 // check this before reading the log, in case of a concurrent undo
	if err := s.awaitCommit(ctx, journal, end); err != nil {
		return decision, end, err
	}
	stale := s.loaded.Load()
	var at position
	if breakage.RegistryStaleDecision && stale != nil {
		at = position{state: stale.state, topic: stale.topic, offset: end}
	} else if at, err = s.catchUp(ctx); err != nil {
		return decision, end, err
	}
	topic := s.topic()
	if topic == nil || topic.ID != journal.ID().ID || at.topic != topic.ID || at.offset != end {
		return decision, end, errOtherWriter
	}
	lastID := lastAssignedID(topic, int64(at.state.Stats().HighestID))
	decision, err = draft.Decide(at.state, lastID)
	if err != nil || len(decision.Records) == 0 {
		return decision, end, err
	}
	if err := draft.CheckRoom(s.options.Memory.MaxRequest()); err != nil {
		return decision, end, err
	}
	if hidden {
		return decision, end, registry.Errorf(registry.NotPermitted, "The topic %s has deleted records whose ids would be "+
			"assigned again: run `firn undo records %[1]s`, or wait until they are removed.", topic.Name)
	}
	if err := journal.CheckAppend(); err != nil { // check before reserving an id, which a failed append would waste
		return decision, end, err
	}
	highestID := int64(max(decision.Result.ID, at.state.Stats().HighestID))
	// Record the ids skipped after a forced promotion, even if this change assigns no id.
	if lastID > settings.RegistryID(topic.Configs, settings.RegistryLastID) {
		highestID = max(highestID, lastID)
	}
	if err := s.claim(ctx, topic, highestID); err != nil {
		return decision, end, err
	}
	if journal.AwaitTarget() != end {
		return decision, end, errOtherWriter
	}
	return decision, end, ctx.Err()
}

// append appends records, and waits until they are committed. offset is the expected log end offset; if the records
// land elsewhere, append returns errOtherWriter.
func (s *Service) append(ctx context.Context, journal replica.Journal, offset int64, records []registry.Record) error {
	for chunk := range slices.Chunk(records, maxBatchRecords) {
		builder, now := record.NewBuilder(record.PlainProducer()), s.options.Now().UnixMilli()
		for _, r := range chunk {
			builder.Append(now, r.Key, r.Value)
		}
		end, err := journal.Append(builder.Build(), replica.NoGuard)
		if err != nil {
			return err
		}
		if offset += int64(len(chunk)); end != offset {
			return errOtherWriter
		}
	}
	return s.awaitCommit(ctx, journal, offset)
}

// awaitCommit waits until the log is committed up to end. It fails if the broker no longer leads in the journal's
// epoch.
func (s *Service) awaitCommit(ctx context.Context, journal replica.Journal, end int64) (err error) {
	commit := s.options.Replicas.AwaitCommit([]replica.CommitItem{journal.Await(end)}, requestTimeout)
	select {
	case <-commit.Done():
		err = commit.Err(0)
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("failed to commit the records of %s: %w", settings.RegistryTopic, err)
	}
	return nil
}
