package search

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestOnlyAProducerThatAsksForItWaitsForItsQuota(t *testing.T) {
	errEnded := errors.New("the session has ended")
	topic := &image.Topic{ID: kafka.UUID{1}, Name: "copy", Partitions: []*image.Partition{{Leader: 1}}}
	img := image.Empty().WithTopic(topic)
	for _, c := range []struct {
		throttled func() error
		want      error
		requests  int
	}{
		{nil, kafka.ThrottlingQuotaExceeded, 1},
		{func() error { return errEnded }, errEnded, 1},
		{func() error { return nil }, nil, 60},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			send := func(context.Context, kafka.BrokerID, kmsg.Request) (kmsg.Response, error) {
				partitions := make([]kmsg.ProduceResponseTopicPartition, 1)
				requests++
				if requests < 60 {
					time.Sleep(time.Second)
					partitions[0].ErrorCode = int16(kafka.ThrottlingQuotaExceeded)
				}
				return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: partitions}}}, nil
			}
			p := (&Leaders{Topic: topic, Image: func() *image.Image { return img }, Send: send}).Producer()
			p.Throttled = c.throttled
			p.Add(&kgo.Record{}, 0, time.Now())
			if _, err := p.Flush(t.Context()); !errors.Is(err, c.want) || requests != c.requests {
				t.Errorf("%v after %d requests, want %v after %d", err, requests, c.want, c.requests)
			}
		})
	}
}
