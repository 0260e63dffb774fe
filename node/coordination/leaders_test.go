package coordination

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func TestARequestToASilentBrokerEndsWhenItLosesThePartitions(t *testing.T) {
	const topic = kafka.TransactionStateTopic
	both := []kafka.TopicPartition{at(topic, 0), at(topic, 1)}
	id := "a"
	for kafka.CoordinatorPartition(id, 2) != 1 {
		id += "a"
	}
	for name, test := range map[string]struct {
		send func(*testing.T, *cluster, *leaders) []error
		want kafka.Errno
	}{
		"a produce request's verification": {func(t *testing.T, c *cluster, l *leaders) []error {
			return joiner{broker: 1, metadata: c, leaders: l}.AddPartitions(t.Context(), id, txn.Producer{ID: 7}, both, true)
		}, kafka.CoordinatorNotAvailable},
		"markers": {func(t *testing.T, c *cluster, l *leaders) []error {
			list := []txn.Marker{{Partition: both[0]}, {Partition: both[1]}}
			return markers{broker: 1, metadata: c, leaders: l}.Write(t.Context(), list)
		}, kafka.NotLeaderOrFollower},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &cluster{image: image.Empty().WithTopic(ledBy(1, topic, 2, 2)), silent: 2}
				l, result := newLeaders(c, c), make(chan []error, 1)
				go func() { result <- test.send(t, c, l) }()
				synctest.Wait()
				l.apply(image.Empty().WithTopic(ledBy(1, topic, 3, 2)))
				synctest.Wait()
				if len(result) > 0 {
					t.Fatalf("the request ended while the broker led a partition: %v", <-result)
				}
				l.apply(image.Empty().WithTopic(ledBy(1, topic, 3, 3)))
				synctest.Wait()
				if len(result) == 0 {
					t.Error("the request still waits")
				}
				if errs := <-result; slices.ContainsFunc(errs, func(err error) bool { return kafka.CodeOf(err) != test.want }) {
					t.Errorf("%v, want %v", errs, test.want)
				}
				if len(l.waiting) > 0 {
					t.Error("the request is still registered")
				}
			})
		})
	}
}
