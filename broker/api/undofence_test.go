package api

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// delayingForwarder keeps the requests, which time out.
type delayingForwarder struct{ delayed [][]byte }

func (f *delayingForwarder) Forward(_ context.Context, request []byte) ([]byte, error) {
	f.delayed = append(f.delayed, request)
	return nil, fmt.Errorf("no response: %w", kafka.RequestTimedOut)
}

func (*delayingForwarder) ConfirmController(context.Context) error { return kafka.NotController }

// Undo of a topic and delayed DeleteTopics: a request that a broker received before the undo does not delete the
// topic again.
func TestADelayedDeletionDoesNotDeleteATopicThatWasBroughtBack(t *testing.T) {
	controller := newTestNode(t, nil)
	controller.createTopic("flights", 1)
	topic, _ := controller.meta.Image().Topic("flights")
	propose := func(cmd command.Command) {
		t.Helper()
		if _, err := controller.meta.Propose(t.Context(), cmd); err != nil {
			t.Fatal(err)
		}
	}
	slow, _ := otherBroker(controller)
	network := &delayingForwarder{}
	slow.handlers.options.Forwarder = network
	byName := &kmsg.DeleteTopicsRequest{TopicNames: []string{"flights"}}
	byID := &kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: topic.ID}}}
	for range 2 { // the second round's requests follow the first undo
		ask[*kmsg.DeleteTopicsResponse](slow, byName, 5)
		ask[*kmsg.DeleteTopicsResponse](slow, byID, 6)
		propose(command.DeleteTopic{ID: topic.ID, DeletedAt: 1, MinWaitMs: 1 << 30, MaxWaitMs: 1 << 30})
		ask[*kmsg.DeleteTopicsResponse](slow, byName, 5)
		propose(command.UndoDeletion{ID: topic.ID, Name: "flights", AcceptLoss: true, Partitions: []command.NewPartition{
			{Replicas: []kafka.BrokerID{testBroker}, Directories: []kafka.UUID{{}}},
		}})
		for i, request := range network.delayed {
			_, err := controller.handlers.Carry(t.Context(), request)
			if _, exists := controller.meta.Image().Topic("flights"); err != nil || !exists {
				t.Fatalf("after delayed request %d, the topic exists: %t; %v", i, exists, err)
			}
		}
	}
	broker, _ := otherBroker(controller)
	if got := ask[*kmsg.DeleteTopicsResponse](broker, byName, 5); got.Topics[0].ErrorCode != 0 {
		t.Errorf("a deletion after the undo: %+v", got)
	}
}
