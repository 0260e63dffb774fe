package source

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Compaction reads the topic's cleanup.policy and delete.retention.ms.
func (b *Brokers) Compaction(ctx context.Context) (c Compaction, err error) {
	described, err := kadm.NewClient(b.Client).DescribeTopicConfigs(ctx, b.Topic)
	if err != nil {
		return c, err
	}
	topic, err := described.On(b.Topic, nil)
	if err != nil || topic.Err != nil {
		return c, errors.Join(err, topic.Err)
	}
	for _, config := range topic.Configs {
		switch value := config.MaybeValue(); config.Key {
		case "cleanup.policy":
			c.Compacts, c.Deletes = strings.Contains(value, "compact"), strings.Contains(value, "delete")
		case "delete.retention.ms":
			ms, err := strconv.ParseInt(value, 10, 64)
			if err != nil {
				return c, fmt.Errorf("%s: %w", config.Key, err)
			}
			c.DeleteRetention = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		}
	}
	return c, nil
}

// Ends implements Log.
func (t *Topic) Ends(ctx context.Context) (map[int32]int64, error) {
	if t.Brokers == nil {
		return nil, errors.New("listing the end offsets requires a broker")
	}
	listed, err := kadm.NewClient(t.Brokers.Client).ListCommittedOffsets(ctx, t.Brokers.Topic)
	if err = errors.Join(err, listed.Error()); err != nil {
		return nil, fmt.Errorf("list the end offsets: %w", err)
	}
	ends := map[int32]int64{}
	listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	return ends, nil
}
