package search

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestOnlyAnIdempotentProducerRepeatsABatchThatMayBeStored(t *testing.T) {
	topic := &image.Topic{ID: kafka.UUID{1}, Name: "copy", Partitions: []*image.Partition{{Leader: 1}}}
	img := image.Empty().WithTopic(topic)
	for idempotent, want := range map[bool][]string{false: {"-1/-1"}, true: {"7/0", "7/0", "7/2"}} {
		synctest.Test(t, func(t *testing.T) {
			var sent []string // producer id and sequence
			send := func(_ context.Context, _ kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
				produce, ok := request.(*kmsg.ProduceRequest)
				if !ok {
					return &kmsg.InitProducerIDResponse{ProducerID: 7}, nil
				}
				batch := record.Batch(produce.Topics[0].Partitions[0].Records)
				partitions := make([]kmsg.ProduceResponseTopicPartition, 1)
				if sent = append(sent, fmt.Sprint(batch.ProducerID(), "/", batch.BaseSequence())); len(sent) == 1 {
					partitions[0].ErrorCode = int16(kafka.NotLeaderOrFollower)
				}
				return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: partitions}}}, nil
			}
			p := (&Leaders{Topic: topic, Image: func() *image.Image { return img }, Send: send}).Producer()
			var err error
			if idempotent {
				err = p.MakeIdempotent(t.Context(), 1)
			}
			for round := 0; round < 2 && err == nil; round++ {
				p.Add(&kgo.Record{}, 0, time.Now())
				p.Add(&kgo.Record{}, 0, time.Now())
				_, err = p.Flush(t.Context())
			}
			if (err == nil) != idempotent || !slices.Equal(sent, want) {
				t.Errorf("sent %q, want %q: %v", sent, want, err)
			}
		})
	}
}
