package replica

import (
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// AppendRequest holds the parameters of a Produce request that apply to an append.
type AppendRequest struct {
	// Version is the Produce API version, which determines the allowed codecs.
	Version int16
	// AwaitCommit is set for acks=all: the caller will pass Appended.RequiredOffset to Manager.AwaitCommit.
	AwaitCommit bool
	// Guard is the result of BeginVerification, for records that may start a transaction.
	Guard VerificationGuard
}

// Appended is the result of an append.
type Appended struct {
	BaseOffset int64
	// LogAppendTime is the broker's timestamp in Unix milliseconds if the topic uses LogAppendTime, and −1 otherwise. For
	// a duplicate batch, it is the original's largest timestamp under either timestamp type.
	LogAppendTime  int64
	LogStartOffset int64
	// RequiredOffset is the offset after the appended records. They are committed once the high watermark reaches it.
	RequiredOffset int64
	// LeaderEpoch is the epoch of the append. In another epoch, RequiredOffset may refer to other records.
	LeaderEpoch kafka.LeaderEpoch
}

// ErrNoSpace means that an append was rejected because a disk is nearly full.
var ErrNoSpace = storage.ErrNoSpace

// Append validates one producer's records and appends them as leader. The batch is patched in place: records must not
// be used by the caller afterwards, and nothing keeps a reference to them. Errors carry Kafka codes; record errors
// are a *record.InvalidRecordsError.
func (p *Partition) Append(records []byte, request AppendRequest) (Appended, error) {
	appended, summary, err := p.validateAndAppend(records, request)
	if err != nil {
		p.noteRejected(records, err)
	}
	p.countAppend(summary, len(records), err)
	return appended, err
}

func (p *Partition) validateAndAppend(records []byte, request AppendRequest) (Appended, record.Summary, error) {
	if p.Attached() { // check this before the leadership, because no broker of a read replica accepts writes
		return Appended{}, record.Summary{}, p.check(p.state.Load(), image.Produce)
	}
	log, state, err := p.leading(kafka.NoLeaderEpoch)
	if err != nil {
		return Appended{}, record.Summary{}, err
	}
	if err := p.check(state, image.Append); err != nil {
		return Appended{}, record.Summary{}, err
	}
	if log.EndOffset() < state.hiddenEnd() {
		return Appended{}, record.Summary{}, p.errAppendHidden()
	}
	if err := p.check(state, image.Produce); err != nil {
		return Appended{}, record.Summary{}, err
	}
	if request.AwaitCommit {
		if err := p.checkInsyncReplicas(state); err != nil {
			return Appended{}, record.Summary{}, err
		}
	}
	cfg, now := p.config.Load(), log.NowMs()
	batch, summary, err := p.manager.validator.Validate(records, record.Options{
		MaxBytes:           cfg.MaxMessageBytes,
		TimestampLogAppend: cfg.TimestampTypeLogAppend,
		Now:                now,
		BeforeMaxMs:        cfg.TimestampBeforeMaxMs,
		AfterMaxMs:         cfg.TimestampAfterMaxMs,
		RequireKeys:        cfg.CleanupCompact,
		MaxRecordBytes:     cfg.MaxDecompressedMessageBytes,
		Target:             target(cfg),
		HeaderOnly:         p.manager.options.HeaderOnlyValidation,
		RequestVersion:     request.Version,
	})
	if err != nil {
		return Appended{}, summary, fmt.Errorf("records for %s: %w", p.topicPartition, err)
	}
	if int64(len(batch)) > cfg.SegmentBytes {
		return Appended{}, summary, fmt.Errorf("a batch of %d bytes for %s exceeds segment.bytes=%d: %w",
			len(batch), p.topicPartition, cfg.SegmentBytes, kafka.RecordListTooLarge)
	}
	if err := p.checkOrder(batch); err != nil {
		return Appended{}, summary, err
	}
	breakage.Leak()
	breakage.Stall() // lets tests widen the window in which the leadership can end before the append
	appended, err := p.append(log, state, batch, summary, request,
		storage.AppendOptions{AppendedAt: now, Guard: request.Guard})
	return appended, summary, err
}

// appendOwn appends a batch that this broker has built, without validating its records. Under group commit it also
// requests a flush, as for acks=all.
func (p *Partition) appendOwn(log *storage.Log, state *leadership, batch record.Batch, opts storage.AppendOptions) (
	Appended, error,
) {
	summary := record.Summary{Count: batch.Count(), MaxTimestamp: batch.MaxTimestamp(), Size: len(batch)}
	opts.AppendedAt, opts.Origin = log.NowMs(), storage.FromCoordinator
	appended, err := p.append(log, state, batch, summary, AppendRequest{AwaitCommit: true}, opts)
	if err == nil && p.groupCommit() {
		log.RequestFlush()
	}
	p.countAppend(summary, len(batch), err)
	return appended, err
}

// append appends in the leader epoch of state. The log rejects the batch if that epoch has ended.
func (p *Partition) append(log *storage.Log, state *leadership, batch record.Batch, summary record.Summary,
	request AppendRequest, opts storage.AppendOptions,
) (Appended, error) {
	if !batch.IsControl() || p.Attached() { // a link's promotion may append markers to the read-only log
		if err := p.check(state, image.Append); err != nil {
			return Appended{}, err
		}
	}
	p.manager.options.Heavy.BeginLive(len(batch))
	defer p.manager.options.Heavy.EndLive()
	opts.LeaderEpoch = state.epoch
	if !batch.IsControl() { // clients never see a marker as a record, so it may reuse an offset
		opts.Ceiling = state.ceiling()
	}
	info, err := log.Append(batch, summary, opts)
	if err != nil {
		return Appended{}, fmt.Errorf("append to %s: %w", p.topicPartition, err)
	}
	if state.followers != nil {
		p.wake(replicas)
	}
	switch {
	case !p.groupCommit():
		p.advance()
	case p.awaited() && !request.AwaitCommit: // Manager.AwaitCommit requests one flush for all partitions of a request
		log.RequestFlush() // a long poll waits for the disk
	}
	return Appended{
		BaseOffset:     info.BaseOffset,
		LogAppendTime:  info.LogAppendTime,
		LogStartOffset: max(info.LogStartOffset, state.hiddenEnd()),
		RequiredOffset: info.EndOffset,
		LeaderEpoch:    state.epoch,
	}, nil
}

// ceiling returns the lowest offset for a new record, so that the offsets of lost records are not reused, or 0 for no
// limit. A linked partition's ceiling only applies after its promotion.
func (s *leadership) ceiling() int64 {
	if s.tier == nil || s.linked() || breakage.RestoreReusesOffsets {
		return 0
	}
	return s.tier.Ceiling
}

// checkInsyncReplicas rejects acks=all if too few replicas are in sync, or if the leader is isolated (see ErrIsolated).
func (p *Partition) checkInsyncReplicas(state *leadership) error {
	if p.isolated.Load() {
		return ErrIsolated
	}
	if state.isr < state.minimum {
		return fmt.Errorf("%s has %d in-sync replicas but requires %d: %w",
			p.topicPartition, state.isr, state.minimum, kafka.NotEnoughReplicas)
	}
	return nil
}

// target returns the topic's compression codec and level.
func target(cfg *settings.TopicConfig) record.Target {
	switch cfg.CompressionType {
	case "uncompressed":
		return record.Recode(record.None, record.DefaultLevel)
	case "gzip":
		return record.Recode(record.Gzip, int(cfg.CompressionGzipLevel))
	case "snappy":
		return record.Recode(record.Snappy, record.DefaultLevel)
	case "lz4":
		return record.Recode(record.LZ4, int(cfg.CompressionLZ4Level))
	case "zstd":
		return record.Recode(record.Zstd, int(cfg.CompressionZstdLevel))
	}
	return record.KeepCodec()
}
