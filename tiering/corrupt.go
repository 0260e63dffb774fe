package tiering

import (
	"context"
	"time"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
)

// The backoff between attempts to delete a log's corrupt local segments. It grows because each attempt may download the
// remote copies to verify them.
const (
	dropAgainMin = time.Second
	dropAgainMax = 10 * time.Minute
)

// dropAttempt is the state of a log whose corrupt segments could not be dropped yet.
type dropAttempt struct {
	backoff retry.Backoff
	next    time.Time
}

// dropCorrupt deletes corrupt local segments that are uploaded, on leaders and followers, until ctx ends.
func (m *Manager) dropCorrupt(ctx context.Context) {
	var attempts map[*storage.Log]dropAttempt
	for ctx.Err() == nil && !breakage.NoLocalRepair {
		logs, more := m.options.Logs.DamagedLogs()
		earlier := attempts
		attempts = map[*storage.Log]dropAttempt{}
		for _, log := range logs {
			attempts[log] = m.attemptDrop(ctx, log, earlier[log])
		}
		var again <-chan time.Time
		if len(logs) > 0 {
			again = time.After(dropAgainMin)
		}
		select {
		case <-ctx.Done():
		case <-more:
		case <-again:
		}
	}
}

func (m *Manager) attemptDrop(ctx context.Context, log *storage.Log, last dropAttempt) dropAttempt {
	if time.Now().Before(last.next) {
		return last
	}
	err := m.dropUploaded(ctx, log)
	if err == nil || ctx.Err() != nil {
		return dropAttempt{}
	}
	m.options.Logger.Warn("keeping a corrupt local segment and those before it: their remote copies are not confirmed",
		"partition", log.TopicPartition().String(), "err", err)
	last.backoff.Min, last.backoff.Max = dropAgainMin, dropAgainMax
	last.next = time.Now().Add(last.backoff.Next())
	return last
}

// dropUploaded deletes a log's first corrupt local segment if it has been uploaded. The local log must stay contiguous,
// so all earlier segments are deleted too. They may be the only intact copies of their records, so all the
// corresponding remote segments are verified first.
func (m *Manager) dropUploaded(ctx context.Context, log *storage.Log) error {
	id := kafka.TopicIDPartition{ID: log.TopicID(), Partition: log.TopicPartition().Partition}
	damaged := log.DamagedSegments()
	if len(damaged) == 0 || damaged[0].Active || damaged[0].EndOffset > m.uploadedEnd(id, log) {
		return nil
	}
	end := damaged[0].EndOffset
	if err := m.verifyRemote(ctx, id, log.LocalLogStartOffset(), end); err != nil || end > m.uploadedEnd(id, log) {
		return err
	}
	return log.DropCorrupt(end)
}

// uploadedEnd returns the offset below which a local log's records are also in the bucket. It returns 0 if the
// partition has no tier state, its topic has tiering disabled or invalid settings, or the bucket has failed the
// ownership check.
func (m *Manager) uploadedEnd(id kafka.TopicIDPartition, log *storage.Log) int64 {
	img := m.options.Metadata.Image()
	partition, found := img.PartitionByID(id)
	if !found || partition.Tier == nil || m.options.Disowned != nil && m.options.Disowned() {
		return 0
	}
	topic, _ := img.TopicInfoByID(id.ID)
	if cfg, err := settings.ResolveTopic(topic.Configs, m.options.Layers(img).Lookup); err != nil ||
		!cfg.RemoteStorageEnable {
		return 0
	}
	return log.UploadedEnd(partition.Tier.Start, partition.Tier.End, partition.Tier.LastEpoch())
}
