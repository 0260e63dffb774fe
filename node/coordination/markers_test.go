package coordination

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// cluster is what broker 1 sees of a cluster: its metadata, its own partitions and the other brokers.
type cluster struct {
	mu      sync.Mutex // guards the fields below
	image   *image.Image
	newest  *image.Image // that the controller has; nil: the same
	cut     error        // of the way to the controller
	written []string     // in the order of the brokers' names
	answers map[kafka.BrokerID]func(topic string) kafka.Errno
	silent  kafka.BrokerID // does not answer
}

func (c *cluster) Image() *image.Image {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.image
}

// WaitReady implements Metadata.
func (c *cluster) WaitReady(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newest != nil && c.cut == nil {
		c.image = c.newest
	}
	return c.cut
}

func (c *cluster) write(broker kafka.BrokerID, topic string, marker string) kafka.Errno {
	c.mu.Lock()
	defer c.mu.Unlock()
	if answer := c.answers[broker]; answer != nil {
		if code := answer(topic); code != kafka.None {
			return code
		}
	}
	c.written = append(c.written, fmt.Sprintf("broker %d: %s", broker, marker))
	return kafka.None
}

// WriteMarkers takes the place of the partitions of broker 1.
func (c *cluster) WriteMarkers(_ context.Context, markers []replica.Marker, _ time.Duration) []error {
	errs := make([]error, len(markers))
	for i, m := range markers {
		text := fmt.Sprintf("%s %d/%d to %s, coordinator epoch %d, version %d",
			m.Type, m.ProducerID, m.ProducerEpoch, m.TopicPartition, m.CoordinatorEpoch, m.TransactionVersion)
		if code := c.write(1, m.TopicPartition.Topic, text); code != kafka.None {
			errs[i] = code
		}
	}
	return errs
}

// Send takes the place of the other brokers.
func (c *cluster) Send(ctx context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if broker == c.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	asked := kmsg.NewPtrWriteTxnMarkersRequest()
	asked.SetVersion(request.GetVersion())
	if err := asked.ReadFrom(request.AppendTo(nil)); err != nil { // as it goes over the wire
		return nil, err
	}
	response := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range asked.Markers {
		kind := record.Abort
		if m.Committed {
			kind = record.Commit
		}
		answer := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, topic := range m.Topics {
			answered := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: topic.Topic}
			for _, partition := range topic.Partitions {
				text := fmt.Sprintf("%s %d/%d to %s-%d, coordinator epoch %d, version %d",
					kind, m.ProducerID, m.ProducerEpoch, topic.Topic, partition, m.CoordinatorEpoch, m.TransactionVersion)
				answered.Partitions = append(answered.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{
					Partition: partition, ErrorCode: int16(c.write(broker, topic.Topic, text)),
				})
			}
			answer.Topics = append(answer.Topics, answered)
		}
		response.Markers = append(response.Markers, answer)
	}
	return response, nil
}

// ledBy is a topic whose partitions are led by these brokers.
func ledBy(id byte, name string, leaders ...kafka.BrokerID) *image.Topic {
	topic := &image.Topic{ID: kafka.TopicID{id}, Name: name, Partitions: image.NewPartitions(len(leaders))}
	for i, leader := range leaders {
		topic.Partitions[i].Leader = leader
	}
	return topic
}

// mark commits a transaction of producer 7/1 in partitions, and gives the codes of the answers.
func (c *cluster) mark(t *testing.T, partitions ...kafka.TopicPartition) []kafka.Errno {
	t.Helper()
	list := make([]txn.Marker, len(partitions))
	for i, tp := range partitions {
		list[i] = txn.Marker{
			Partition: tp, Producer: txn.Producer{ID: 7, Epoch: 1}, Type: record.Commit, CoordinatorEpoch: 5, Version: 2,
		}
	}
	m := markers{broker: 1, metadata: c, partitions: c, leaders: newLeaders(c, c)}
	var codes []kafka.Errno
	for _, err := range m.Write(t.Context(), list) {
		codes = append(codes, kafka.CodeOf(err))
	}
	slices.Sort(c.written)
	return codes
}

func at(topic string, partition int32) kafka.TopicPartition {
	return kafka.TopicPartition{Topic: topic, Partition: partition}
}

func TestMarkersGoToTheLeadersOfTheirPartitions(t *testing.T) {
	c := &cluster{image: image.Empty().WithTopic(ledBy(1, "a", 1, 2, 3, 2)).WithTopic(ledBy(2, "b", 2, kafka.NoBroker))}
	c.answers = map[kafka.BrokerID]func(string) kafka.Errno{3: func(string) kafka.Errno { return kafka.NotEnoughReplicas }}
	got := c.mark(t, at("a", 0), at("a", 1), at("a", 2), at("a", 3), at("b", 0), at("b", 1))
	if diff := cmp.Diff([]kafka.Errno{0, 0, kafka.NotEnoughReplicas, 0, 0, kafka.LeaderNotAvailable}, got); diff != "" {
		t.Error(diff)
	}
	want := []string{
		"broker 1: COMMIT 7/1 to a-0, coordinator epoch 5, version 2",
		"broker 2: COMMIT 7/1 to a-1, coordinator epoch 5, version 2",
		"broker 2: COMMIT 7/1 to a-3, coordinator epoch 5, version 2",
		"broker 2: COMMIT 7/1 to b-0, coordinator epoch 5, version 2",
	}
	if diff := cmp.Diff(want, c.written); diff != "" {
		t.Error(diff)
	}
}

// TestOnlyTheMetadataSaysThatAPartitionIsGone: UNKNOWN_TOPIC_OR_PARTITION ends the wait for a marker, and the records
// of the transaction would hold up readers for ever if a broker that has not heard of the partition yet could say it.
func TestOnlyTheMetadataSaysThatAPartitionIsGone(t *testing.T) {
	unknown := func(string) kafka.Errno { return kafka.UnknownTopicOrPartition }
	topic := ledBy(1, "a", 2)
	with := image.Empty().WithTopic(topic)
	for name, test := range map[string]struct {
		image, newest *image.Image
		cut           error
		want          kafka.Errno
	}{
		"the leader has not heard of it":      {with, nil, nil, kafka.NotLeaderOrFollower},
		"it is deleted":                       {with, image.Empty(), nil, kafka.UnknownTopicOrPartition},
		"it was deleted before":               {image.Empty(), nil, nil, kafka.UnknownTopicOrPartition},
		"this broker has not heard of it":     {image.Empty(), with, nil, kafka.NotLeaderOrFollower},
		"another topic has its name":          {with, image.Empty().WithTopic(ledBy(2, "a", 2)), nil, kafka.UnknownTopicOrPartition},
		"nobody knows: deleted or not":        {with, nil, errors.New("no quorum"), kafka.CoordinatorNotAvailable},
		"nobody knows: not here, or not yet":  {image.Empty(), nil, errors.New("no quorum"), kafka.CoordinatorNotAvailable},
		"another topic with fewer partitions": {image.Empty().WithTopic(ledBy(2, "a")), nil, nil, kafka.UnknownTopicOrPartition},
	} {
		for _, leader := range []kafka.BrokerID{1, 2} {
			topic.Partitions[0].Leader = leader
			c := &cluster{image: test.image, newest: test.newest, cut: test.cut}
			c.answers = map[kafka.BrokerID]func(string) kafka.Errno{1: unknown, 2: unknown}
			if got := c.mark(t, at("a", 0)); got[0] != test.want {
				t.Errorf("%s, on broker %d: %s, want %s", name, leader, got[0].Name(), test.want.Name())
			}
		}
	}
}

func TestABrokerThatDoesNotAnswerHoldsUpNoMarkerOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{image: image.Empty().WithTopic(ledBy(1, "a", 1, 2, 3)), silent: 2}
		begun := time.Now()
		got := c.mark(t, at("a", 0), at("a", 1), at("a", 2))
		if got[0] != kafka.None || got[1] == kafka.None || got[2] != kafka.None || len(c.written) != 2 {
			t.Errorf("%v, written %q", got, c.written)
		}
		if took := time.Since(begun); took > sendTimeout {
			t.Errorf("the markers took %v", took)
		}
	})
}
