package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/tagged"
)

var _ Lineage = (*Brokers)(nil)

// LeaderEpochs implements Lineage.
func (b *Brokers) LeaderEpochs(ctx context.Context) (epochs map[int32]int32, err error) {
	err = retry.Do(ctx, b.acrossElection(), func() error {
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: &b.Topic}}
		tagged.Ask(&request.UnknownTags)
		response, err := request.RequestWith(ctx, b.Client)
		if err != nil || len(response.Topics) != 1 {
			return cmp.Or(err, records.ErrIncompleteResponse)
		}
		topic := response.Topics[0]
		if topic.ErrorCode == 0 && topic.TopicID != b.TopicID {
			return errMadeAnew
		}
		epochs = map[int32]int32{}
		_, b.attached = tagged.SourceIn(&topic)
		b.linked = tagged.LinkIn(&topic) != ""
		for _, p := range topic.Partitions {
			if p.LeaderEpoch >= 0 {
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

// LogEpochs implements Lineage. It normally returns the argument leaders unchanged. On a read replica or the
// destination of a link, a log contains the leader epochs of the source cluster, so it looks them up.
func (b *Brokers) LogEpochs(ctx context.Context, leaders map[int32]int32) (map[int32]int32, error) {
	if !b.linked && !b.attached {
		return leaders, nil
	}
	epochs := map[int32]int32{}
	err := retry.Do(ctx, b.acrossElection(), func() error {
		ends, err := b.logEnds(ctx, leaders)
		for partition, end := range ends {
			if end.Epoch >= 0 {
				epochs[partition] = int32(end.Epoch)
			}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("get the leader epochs of the source's records: %w", err)
	}
	return epochs, nil
}

var errEpochsUnread = errors.New("the read replica has not read the source's leader epochs yet")

// logEnds returns the newest leader epoch and the end offset of each partition in partitions. The map's values are
// ignored.
func (b *Brokers) logEnds(ctx context.Context, partitions map[int32]int32) (map[int32]epochs.End, error) {
	admin, ends := kadm.NewClient(b.Client), map[int32]epochs.End{}
	var starts kadm.ListedOffsets
	listed, err := admin.ListEndOffsets(ctx, b.Topic)
	for partition := range partitions {
		end, found := listed[b.Topic][partition]
		if !found || end.Err != nil {
			return nil, fmt.Errorf("partition %d: %w", partition, cmp.Or(end.Err, err, records.ErrIncompleteResponse))
		}
		if b.attached && end.LeaderEpoch < 0 && end.Offset > 0 { // only an empty log may lack epochs
			if starts == nil {
				starts, err = admin.ListStartOffsets(ctx, b.Topic)
			}
			if start := starts[b.Topic][partition]; start.Err != nil || start.Offset < end.Offset {
				return nil, fmt.Errorf("partition %d: %w", partition, cmp.Or(start.Err, err, errEpochsUnread))
			}
		}
		ends[partition] = epochs.End{Epoch: kafka.LeaderEpoch(end.LeaderEpoch), EndOffset: end.Offset}
	}
	return ends, nil
}

// EpochEnds implements Lineage.
func (b *Brokers) EpochEnds(ctx context.Context, asked map[int32]int32) (ends map[int32]epochs.End, err error) {
	if len(asked) == 0 {
		return nil, nil
	}
	ask := b.epochEnds
	if b.attached {
		ask = b.sourceEpochEnds
	}
	err = retry.Do(ctx, b.acrossElection(), func() (err error) {
		ends, err = ask(ctx, asked)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("get the end offsets of leader epochs: %w", err)
	}
	return ends, nil
}

func (b *Brokers) epochEnds(ctx context.Context, asked map[int32]int32) (map[int32]epochs.End, error) {
	return records.ListEpochEnds(ctx, b.Client, b.Topic, asked)
}

// sourceEpochEnds is like epochEnds, for a topic on a read replica. It treats the newest epoch as open-ended, because
// this read replica may lag behind the cluster from which the table was last exported.
func (b *Brokers) sourceEpochEnds(ctx context.Context, asked map[int32]int32) (map[int32]epochs.End, error) {
	logs, err := b.logEnds(ctx, asked)
	if err != nil {
		return nil, err
	}
	ends, err := b.epochEnds(ctx, asked)
	if err != nil {
		return nil, err
	}
	for partition, epoch := range asked {
		if log := logs[partition]; epoch >= int32(log.Epoch) {
			ends[partition] = epochs.End{Epoch: kafka.LeaderEpoch(epoch), EndOffset: math.MaxInt64}
		} else if ends[partition].EndOffset >= log.EndOffset {
			// The read replica has loaded a newer manifest between the two requests.
			return nil, fmt.Errorf("partition %d: %w", partition, errEpochsUnread)
		}
	}
	return ends, nil
}

// KeptStart implements Lineage. It sends ListOffsets directly to the leader, because the client's own routing
// would drop firn's tagged field.
func (b *Brokers) KeptStart(ctx context.Context, partition int32) (start int64, err error) {
	const earliest = -2
	err = retry.Do(ctx, b.acrossElection(), func() error {
		leader, err := b.leader(ctx, partition, fetchPause)
		if err != nil {
			return err
		}
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: b.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: partition, CurrentLeaderEpoch: leader.LeaderEpoch, Timestamp: earliest},
		}}}
		tagged.Ask(&request.UnknownTags)
		response, err := request.RequestWith(ctx, b.Client.Broker(int(leader.Leader)))
		if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
			return cmp.Or(err, records.ErrIncompleteResponse)
		}
		listed := &response.Topics[0].Partitions[0]
		start = tagged.KeptStartIn(listed)
		return kerr.ErrorForCode(listed.ErrorCode)
	})
	if err != nil {
		return 0, fmt.Errorf("check whether the deleted records of partition %d can be brought back: %w", partition, err)
	}
	return start, nil
}

// acrossElection returns a retry policy that outlasts a leader election.
func (b *Brokers) acrossElection() retry.Policy {
	return retry.Policy{
		Backoff: retry.Backoff{Min: fetchPause, Max: fetchPause}, Limit: retry.SinceStart(b.stallTimeout()),
		Retriable: func(err error) bool { return !isFinal(err) }, Interrupted: context.Cause,
	}
}
