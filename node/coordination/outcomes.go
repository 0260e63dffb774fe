package coordination

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// saveOutcomes stores in the metadata the markers that deleted partitions need for their last uploads, because a
// coordinator forgets an outcome when its producer continues. A marker names its topic, so this applies even if a new
// topic with that name has accepted it. A marker that cannot be saved gets a retriable error in errs.
func (m markers) saveOutcomes(ctx context.Context, list []txn.Marker, errs []error) {
	img := m.metadata.Image()
	for deleted := range img.DeletedTopics() {
		if !deleted.Pending() {
			continue
		}
		results := map[int64]error{}
		for i := range list {
			marker := &list[i]
			if !awaitsUpload(deleted, marker.Partition) || !deleted.WantsOutcome(marker.Producer.ID) ||
				kafka.CodeOf(errs[i]) == kafka.TransactionCoordinatorFenced {
				continue
			}
			err, tried := results[marker.Producer.ID]
			if !tried {
				err = m.saveOutcome(ctx, deleted, marker)
				results[marker.Producer.ID] = err
			}
			if err != nil {
				errs[i] = fmt.Errorf("save the marker of the deleted partition %s: %s: %w", marker.Partition, err.Error(),
					kafka.CoordinatorNotAvailable)
			}
		}
	}
}

func (m markers) saveOutcome(ctx context.Context, deleted *image.DeletedTopic, marker *txn.Marker) error {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	_, err := m.saved.Propose(ctx, command.SaveOutcome{
		TopicID: deleted.Topic.ID, Deletion: deleted.Index, Outcome: image.Outcome{
			ProducerID: marker.Producer.ID, Epoch: marker.Producer.Epoch, Bumped: marker.BumpsEpoch(),
			Committed: marker.Type == record.Commit,
		},
	})
	return err
}

// awaitsUpload reports whether tp names a partition of a deleted topic whose last upload is pending.
func awaitsUpload(deleted *image.DeletedTopic, tp kafka.TopicPartition) bool {
	return deleted.Topic.Name == tp.Topic && int(tp.Partition) < len(deleted.Uploads) &&
		!deleted.Uploads[tp.Partition].Done
}
