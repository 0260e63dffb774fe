package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
)

// markerOffsets is the number of offsets after a transaction's last record within which its commit marker is expected.
// If the record's leader epoch ended within this distance, the log may have lost the marker and aborted the
// transaction. findAborted reads only such partitions, because reading all would take too long.
const markerOffsets = 10_000

// loss describes imported records that are missing from the topic. Records removed by retention, compaction or a
// deletion do not count as lost.
type loss struct {
	cause string // describes the known or suspected loss; empty if none was found
	whole bool   // true if all imported records are lost, so that the import can start over
	doubt bool   // true if the stored import position has too little detail to rule out a loss in an unclean election
}

// audit compares positions with the log. It remembers the brokers' responses, so that a thousand positions cost about
// as many requests as one. It must therefore be created after the positions were read.
type audit struct {
	*producer
	ends map[auditQuestion]epochs.End
}

// auditQuestion asks for the end of a leader epoch in a partition, or with the epoch -1 for the end of its log.
type auditQuestion struct {
	partition int32
	epoch     kafka.LeaderEpoch
}

func (p *producer) newAudit() *audit { return &audit{p, map[auditQuestion]epochs.End{}} }

// logEnds is producer.logEnds without repeated requests.
func (a *audit) logEnds(partitions []int32) (map[int32]epochs.End, error) {
	logs, err := a.producer.logEnds(slices.DeleteFunc(slices.Clone(partitions), func(partition int32) bool {
		_, known := a.ends[auditQuestion{partition, -1}]
		return known
	}))
	if err != nil {
		return nil, err
	}
	for partition, log := range logs {
		a.ends[auditQuestion{partition, -1}] = log
	}
	for _, partition := range partitions {
		logs[partition] = a.ends[auditQuestion{partition, -1}]
	}
	return logs, nil
}

func (a *audit) findLoss(l *ledger, partitions int32) (loss, error) {
	if l.incomplete {
		return loss{cause: "a part of the position is lost, so the topic may lack records of earlier runs"}, nil
	}
	var found loss
	unmarked := l.committed.Marked < l.committed.Records
	if unmarked {
		var err error
		if found, err = a.judgeUnmarked(l.committed.Records, partitions); err != nil || found.cause != "" {
			return found, err
		}
	}
	existing := maps.Clone(l.marks)
	maps.DeleteFunc(existing, func(partition int32, _ mark) bool { return partition >= partitions })
	kept, err := a.keptEnds(existing)
	if err != nil {
		return loss{}, err
	}
	if found.cause = l.marks.lost(kept); found.cause == "" {
		found.cause, err = a.findAborted(l.marks, kept)
		return found, err
	}
	found.whole = !unmarked
	for partition, m := range l.marks {
		found.whole = found.whole && kept[partition].EndOffset <= m.first
	}
	return found, nil
}

// judgeUnmarked looks for lost records when a version 1 position has only a record count, and no offset ranges (marks).
func (a *audit) judgeUnmarked(sent int64, partitions int32) (found loss, err error) {
	logs, err := a.logEnds(allPartitions(partitions))
	if err != nil {
		return loss{}, err
	}
	var offsets int64
	var epoch kafka.LeaderEpoch
	for _, log := range logs {
		offsets, epoch = offsets+log.EndOffset, max(epoch, log.Epoch)
	}
	found.whole, found.doubt = offsets == 0, epoch > 0
	switch {
	case offsets < sent:
		found.cause = fmt.Sprintf("the topic has lost rows: earlier runs have sent %d, but it has only %d offsets",
			sent, offsets)
	case epoch >= epochs.Margin:
		found.cause = "the topic may have lost rows of earlier runs: it was restored, and the position of an earlier " +
			"release does not show whether that was after the import"
	}
	return found, nil
}

func (p *producer) epochEnds() records.EpochEnds {
	return func(ctx context.Context, asked map[int32]int32) (map[int32]epochs.End, error) {
		return records.ListEpochEnds(ctx, p.client.Client, p.topic, asked)
	}
}

// keptEnds looks up, for each partition, the leader epoch in which its last imported record was written, and returns
// the offset at which that epoch now ends (KIP-320). If the epoch is unknown, it returns the log end offset.
func (a *audit) keptEnds(of marks) (map[int32]epochs.End, error) {
	asked, remembered := map[int32]int32{}, map[int32]epochs.End{}
	for partition, m := range of {
		switch end, known := a.ends[auditQuestion{partition, m.epoch}]; {
		case m.epoch < 0:
		case known:
			remembered[partition] = end
		default:
			asked[partition] = int32(m.epoch)
		}
	}
	kept, err := a.epochEnds()(a.client.Ctx, asked)
	if err != nil {
		return nil, err
	}
	for partition, end := range kept {
		a.ends[auditQuestion{partition, of[partition].epoch}] = end
	}
	maps.Copy(kept, remembered)
	logs, err := a.logEnds(slices.DeleteFunc(slices.Collect(maps.Keys(of)), func(partition int32) bool {
		_, known := kept[partition]
		return known
	}))
	if err != nil {
		return nil, err
	}
	maps.Copy(kept, logs)
	return kept, a.checkLeaders(of, logs)
}

// checkLeaders returns a retriable error if a leader's epoch is below that of the last imported record. Such a leader
// has been replaced, and its log is stale. A recreated topic is exempt, because its epochs start over.
func (p *producer) checkLeaders(of marks, logs map[int32]epochs.End) error {
	for _, partition := range slices.Sorted(maps.Keys(logs)) {
		if logs[partition].Epoch >= of[partition].epoch {
			continue
		}
		topics, err := records.FindTopics(p.client.Ctx, p.client.Admin, []string{p.topic})
		if err != nil || topics[p.topic].ID != p.topicID {
			return err
		}
		return fmt.Errorf("the leader of partition %d is in epoch %d, but this job has reached epoch %d; repeat the "+
			"command when the current leader is reachable: %w", partition, logs[partition].Epoch, of[partition].epoch,
			kerr.UnknownLeaderEpoch)
	}
	return nil
}

// lost returns a message about the first partition that has lost its last imported record, or "" if none has. kept is
// the result of keptEnds.
func (m marks) lost(kept map[int32]epochs.End) string {
	for _, partition := range slices.Sorted(maps.Keys(m)) {
		if !kept[partition].Covers(m[partition].epoch, m[partition].end) {
			return fmt.Sprintf("the topic has lost committed records, as in a restore or an unclean election: "+
				"partition %d no longer has the one at offset %d", partition, m[partition].end-1)
		}
	}
	return ""
}

// findAborted returns a message about the first partition that has kept its last imported record but lost the commit
// marker, or "" if there is none.
func (a *audit) findAborted(of marks, kept map[int32]epochs.End) (string, error) {
	near := slices.DeleteFunc(slices.Sorted(maps.Keys(of)), func(partition int32) bool {
		return kept[partition].EndOffset-of[partition].end > markerOffsets
	})
	logs, err := a.logEnds(near)
	if err != nil {
		return "", err
	}
	for _, partition := range near {
		m := of[partition]
		if logs[partition].Epoch == m.epoch {
			continue
		}
		switch aborted, err := a.isAborted(partition, m.end-1); {
		case err != nil:
			return "", fmt.Errorf("offset %d of partition %d: %w", m.end-1, partition, err)
		case aborted:
			return fmt.Sprintf("the topic has lost committed records, as in an unclean election: the transaction at "+
				"offset %d of partition %d was aborted", m.end-1, partition), nil
		}
	}
	return "", nil
}

// isAborted reports whether the record at offset belongs to an aborted transaction, by checking whether only a
// read_uncommitted fetch returns it.
func (p *producer) isAborted(partition int32, offset int64) (bool, error) {
	for _, isolation := range []kgo.IsolationLevel{kgo.ReadCommitted(), kgo.ReadUncommitted()} {
		fetched, _, err := records.FetchOnce(p.client.Ctx, p.client.Client, p.topic, partition, offset, isolation)
		switch {
		case errors.Is(err, kerr.OffsetOutOfRange): // the record was deleted
			return false, nil
		case err != nil:
			return false, err
		case len(fetched.Records) > 0 && fetched.Records[0].Offset == offset:
			return isolation == kgo.ReadUncommitted(), nil
		case isolation == kgo.ReadCommitted() && fetched.LastStableOffset <= offset:
			return false, fmt.Errorf("a transaction is still open, see `firn txn list`: %w", kerr.OffsetNotAvailable)
		}
	}
	return false, nil // compaction has removed the record
}

// checkMarks fails if the log has lost records of earlier transactions while this run was in progress. The error only
// advises a rerun, which then diagnoses the loss.
func (p *producer) checkMarks() error {
	if breakage.ImportTrustsPosition {
		return nil
	}
	kept, err := p.newAudit().keptEnds(p.written)
	if cause := p.written.lost(kept); err == nil && cause != "" {
		return errors.New(cause + "; run the command again")
	}
	return err
}
