package tiering

import (
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/tiering/upload"
)

// Due is what of a partition may be copied and is not in the bucket: the offsets [From, To).
type Due struct {
	Partition kafka.TopicPartition
	From, To  int64
	Bytes     int64
}

// Due lists what this broker has to copy. What a topic's settings hold back is not among it.
func (m *Manager) Due() (all []Due) {
	img, now := m.options.Metadata.Image(), m.options.Now().UnixMilli()
	for id, want := range m.snapshot() {
		partition, found := img.PartitionByID(id)
		log, err := m.options.Logs.Log(want.partition.Name)
		if want.settings.Off || want.settings.Paused || !found || err != nil {
			continue
		}
		due := Due{Partition: want.partition.Name, From: log.LocalLogStartOffset()}
		if partition.Tier != nil {
			due.From = partition.Tier.End
		}
		segments := log.Segments()
		jobs, err := upload.Plan(upload.UploadState{
			Segments: segments, RemoteEnd: due.From, Bound: min(log.HighWatermark(), log.LastStableOffset()), Now: now,
			Salvage: true, // what waits at a corrupt segment is due too
		}, want.settings.Hold)
		for _, job := range jobs {
			due.To, due.Bytes = job.EndOffset, due.Bytes+job.Bytes
		}
		if err != nil { // nothing gets past a gap
			due.To, due.Bytes = log.HighWatermark(), upload.LagOf(segments, due.From).Bytes
		}
		if due.To > due.From {
			all = append(all, due)
		}
	}
	return all
}
