package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// Journal is a partition that stores a coordinator's state. Its leader appends within one leader epoch, and every
// replica reads it.
type Journal struct {
	*Partition
	epoch kafka.LeaderEpoch
}

// Journal returns the partition as a journal. Its appends succeed only while this broker leads in the leader epoch that
// was current at this call.
func (p *Partition) Journal() Journal { return Journal{p, p.LeaderEpoch()} }

// Append appends a batch that this broker has built, and returns the offset after it. Under group commit it also
// requests a flush. guard is the result of BeginVerification for a transactional batch. Errors carry Kafka codes,
// including FENCED_LEADER_EPOCH or NOT_LEADER_OR_FOLLOWER once the leadership has ended, MESSAGE_TOO_LARGE above
// max.message.bytes, and RECORD_LIST_TOO_LARGE above segment.bytes.
func (j Journal) Append(batch record.Batch, guard VerificationGuard) (end int64, err error) {
	log, state, err := j.leading(j.epoch)
	if err != nil {
		return 0, err
	}
	if err := j.checkInsyncReplicas(state); err != nil {
		return 0, err
	}
	cfg := j.config.Load()
	switch size := len(batch); {
	case size > int(cfg.MaxMessageBytes):
		return 0, fmt.Errorf("a batch of %d bytes for %s exceeds max.message.bytes=%d: %w",
			size, j.topicPartition, cfg.MaxMessageBytes, kafka.MessageTooLarge)
	case int64(size) > cfg.SegmentBytes:
		return 0, fmt.Errorf("a batch of %d bytes for %s exceeds segment.bytes=%d: %w",
			size, j.topicPartition, cfg.SegmentBytes, kafka.RecordListTooLarge)
	}
	appended, err := j.appendOwn(log, state, batch, storage.AppendOptions{Guard: guard})
	return appended.RequiredOffset, err
}

// Await returns the CommitItem for the records below offset, in the journal's leader epoch.
func (j Journal) Await(offset int64) CommitItem {
	return CommitItem{Partition: j.Partition, Offset: offset, LeaderEpoch: j.epoch}
}

// CheckAppend returns an error unless this broker still leads in the journal's epoch and has enough in-sync replicas to
// append.
func (j Journal) CheckAppend() error {
	_, state, err := j.leading(j.epoch)
	if err != nil {
		return err
	}
	return j.checkInsyncReplicas(state)
}

// Replicated reports whether the partition has a replica on another broker.
func (j Journal) Replicated() bool { return j.state.Load().replicas > 1 }

// AlwaysInSync reports whether the broker has been running and in the ISR since the first leader epoch, so that its log
// cannot have missed a committed record.
func (j Journal) AlwaysInSync() bool { return j.state.Load().alwaysInSync }

// Cleaned is the offset below which the log cleaner may have removed tombstones.
func (j Journal) Cleaned() int64 {
	if j.log == nil {
		return 0
	}
	return j.log.Cleaned(storage.LocalCopy).Offset
}

// Read returns whole batches below the high watermark, starting with the one that contains offset. It returns the first
// batch even if it exceeds maxBytes, and nil if there is none. It waits for the bucket if the batches are only there.
func (j Journal) Read(ctx context.Context, offset int64, maxBytes int) ([]byte, error) {
	log, err := j.usableLog()
	if err != nil {
		return nil, err
	}
	read, err := log.Read(storage.ReadRequest{
		Offset: offset, MaxBytes: maxBytes, AtLeastOne: true, UpTo: log.HighWatermark(),
	})
	// The caller checks the batches against the leader epochs, which a restarted log must first read from the bucket.
	if errors.Is(err, storage.ErrNotLocal) && !log.AwaitsRecall() && log.LatestEpoch() != kafka.NoLeaderEpoch {
		return j.readRemote(ctx, storage.RemoteReadRequest{
			Offset: offset, MaxBytes: maxBytes, AtLeastOne: true, UpTo: log.HighWatermark(),
		})
	}
	if err != nil {
		return nil, fmt.Errorf("read %s from %d: %w", j.topicPartition, offset, err)
	}
	if read.Region.Size() == 0 {
		return nil, nil
	}
	defer read.Region.Release()
	data := make([]byte, read.Region.Size())
	if _, err := read.Region.ReadAt(data, 0); err != nil {
		return nil, fmt.Errorf("read %s from %d: %w", j.topicPartition, offset, err)
	}
	return data, nil
}

// remoteJournalTimeout limits how long a read from the bucket can delay a coordinator's next role.
const remoteJournalTimeout = 30 * time.Second

// readRemote reads batches of a tiered journal that the local log lacks, for example after a lost file.
func (j Journal) readRemote(ctx context.Context, request storage.RemoteReadRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, remoteJournalTimeout)
	defer cancel()
	found, err := j.manager.awaitCold(ctx, coldRead{partition: j.Partition, request: request})
	if err != nil {
		return nil, err
	}
	if found.Release != nil {
		defer found.Release()
	}
	switch {
	case found.Size() == 0: // an error makes the caller retry, instead of waiting for an append
		return nil, fmt.Errorf("the bucket returned no records of %s from offset %d", j.topicPartition, request.Offset)
	case len(found.Data) > 0:
		return bytes.Clone(found.Data), nil
	}
	data := make([]byte, found.Size())
	_, err = found.Region.ReadAt(data, 0)
	return data, err
}
