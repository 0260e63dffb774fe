package messages

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/metastore/image"
)

func TestAPatternCountsWithItsRepetitions(t *testing.T) {
	for pattern, taken := range map[string]bool{
		strings.Repeat("x", maxPatternBytes): true, strings.Repeat(".?", maxPatternBytes/2): true,
		`^.{1000}$`: true, `([0-9a-f]{2}:){5}[0-9a-f]{2}`: true, `\w{3,1000}`: true,
		"(" + strings.Repeat(".?", 20) + "){1000}": false, "((" + strings.Repeat("x", 100) + "){30}){30,}": false,
	} {
		_, err := parseQuery("regex=true&value="+url.QueryEscape(pattern), 1, time.Now())
		if taken != (err == nil) || !taken && !strings.Contains(err.Error(), "too many repetitions") {
			t.Errorf("%.40s: %v", pattern, err)
		}
	}
}

func TestAReplayDoesNotHoardEmptyHeaders(t *testing.T) {
	topic := &image.Topic{ID: kafka.UUID{1}, Name: "copy", Partitions: []*image.Partition{{Leader: 1}}}
	img := image.Empty().WithTopic(topic)
	target := &search.Leaders{
		Topic: topic, Image: func() *image.Image { return img },
		Send: func(context.Context, kafka.BrokerID, kmsg.Request) (kmsg.Response, error) {
			return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Partitions: make([]kmsg.ProduceResponseTopicPartition, 1)}}}, nil
		},
	}
	p := &replay{producer: target.Producer(), rate: limit.NewBytes(0), left: []search.Span{{End: 5}}, reading: &reading{
		search: &search.Search{Pause: func(context.Context, int) error { return nil }}, began: time.Now().Add(time.Hour),
	}}
	for offset := range int64(5) {
		hit := search.Hit{Record: &kgo.Record{Offset: offset, Headers: make([]kgo.RecordHeader, 150_000)}}
		if err := p.add(t.Context(), hit); err != nil || p.producer.Records > 1 {
			t.Fatalf("%d records wait: %v", p.producer.Records, err)
		}
	}
}

func TestAUserPaysForOneCallInTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all readers
		read := func(user string) time.Duration {
			bytes, leave, err := all.enter(user, false, 1000)
			if err != nil {
				t.Fatal(err)
			}
			defer leave()
			waited, _ := bytes.Spend(t.Context(), 3000)
			return waited.Round(time.Second)
		}
		if first, other, second := read("alice"), read("bob"), read("alice"); first+other != 0 || second != 3*time.Second {
			t.Errorf("alice waits for %v and then %v, bob for %v", first, second, other)
		}
		time.Sleep(time.Minute)
		read("carol")
		if len(all.users) != 1 {
			t.Errorf("%d users are kept", len(all.users))
		}
	})
}
