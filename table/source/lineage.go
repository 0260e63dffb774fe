package source

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/brokerinfo"
	"github.com/firnlog/firn/internal/records"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/table/export"
)

var _ export.Lineage = (*Brokers)(nil)

// LeaderEpochs implements export.Lineage. An attached topic has none: its records never diverge, and the epochs of a
// read replica are unrelated to those of its source and of other replicas.
func (b *Brokers) LeaderEpochs(ctx context.Context) (epochs map[int32]int32, err error) {
	err = persist(ctx, func() error {
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: &b.Topic}}
		brokerinfo.Ask(&request.UnknownTags)
		response, err := request.RequestWith(ctx, b.Client)
		if err != nil || len(response.Topics) != 1 {
			return cmp.Or(err, records.ErrNoAnswer)
		}
		topic := response.Topics[0]
		if topic.ErrorCode == 0 && topic.TopicID != b.TopicID {
			return errMadeAnew
		}
		epochs = map[int32]int32{}
		_, b.attached = brokerinfo.SourceIn(&topic)
		b.linked = brokerinfo.LinkIn(&topic) != ""
		for _, p := range topic.Partitions {
			if p.LeaderEpoch >= 0 && !b.attached {
				epochs[p.Partition] = p.LeaderEpoch
			}
		}
		return kerr.ErrorForCode(topic.ErrorCode)
	})
	if err != nil {
		return nil, fmt.Errorf("get the leader epochs: %w", err)
	}
	return epochs, nil
}

// LogEpochs implements export.Lineage. A linked log has only the epochs of its source.
func (b *Brokers) LogEpochs(ctx context.Context, leaders map[int32]int32) (map[int32]int32, error) {
	if !b.linked {
		return leaders, nil
	}
	epochs := map[int32]int32{}
	err := persist(ctx, func() error {
		ends, err := kadm.NewClient(b.Client).ListEndOffsets(ctx, b.Topic)
		for partition := range leaders {
			switch end, found := ends[b.Topic][partition]; {
			case !found || end.Err != nil:
				return fmt.Errorf("partition %d: %w", partition, cmp.Or(end.Err, err, records.ErrNoAnswer))
			case end.LeaderEpoch >= 0:
				epochs[partition] = end.LeaderEpoch
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("get the leader epochs of the copied records: %w", err)
	}
	return epochs, nil
}

// EpochEnds implements export.Lineage.
func (b *Brokers) EpochEnds(ctx context.Context, epochs map[int32]int32) (map[int32]export.EpochEnd, error) {
	if len(epochs) == 0 || b.attached {
		return nil, nil
	}
	ends := map[int32]export.EpochEnd{}
	err := persist(ctx, func() error {
		request := kadm.OffsetForLeaderEpochRequest{b.Topic: epochs}
		responses, err := kadm.NewClient(b.Client).OffsetForLeaderEpoch(ctx, request)
		for partition := range epochs {
			switch end, found := responses[b.Topic][partition]; {
			case !found || end.Err != nil:
				return fmt.Errorf("partition %d: %w", partition, cmp.Or(end.Err, err, records.ErrNoAnswer))
			case end.EndOffset >= 0:
				ends[partition] = export.EpochEnd{Epoch: end.LeaderEpoch, Offset: end.EndOffset}
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("get the end offsets of leader epochs: %w", err)
	}
	return ends, nil
}

// KeptStart implements export.Lineage. It addresses the leader itself, because the client would drop the tagged field.
func (b *Brokers) KeptStart(ctx context.Context, partition int32) (start int64, err error) {
	const earliest = -2
	err = persist(ctx, func() error {
		leader, err := b.leader(ctx, partition, fetchPause)
		if err != nil {
			return err
		}
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: b.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: leader.LeaderEpoch, Timestamp: earliest},
		}}}
		brokerinfo.Ask(&request.UnknownTags)
		response, err := request.RequestWith(ctx, b.Client.Broker(int(leader.Leader)))
		if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return cmp.Or(err, records.ErrNoAnswer)
		}
		listed := &response.Topics[0].Partitions[0]
		start = brokerinfo.KeptStartIn(listed)
		return kerr.ErrorForCode(listed.ErrorCode)
	})
	if err != nil {
		return 0, fmt.Errorf("check whether the deleted records of partition %d can be brought back: %w", partition, err)
	}
	return start, nil
}

// persist repeats a request for as long as a change of leader may take.
func persist(ctx context.Context, request func() error) error {
	for started := time.Now(); ; {
		if err := request(); err == nil || isFinal(err) || time.Since(started) > fetchPatience {
			return err
		}
		if retry.Sleep(ctx, fetchPause) != nil {
			return context.Cause(ctx)
		}
	}
}
