package coordination

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/txn"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// coordinators answer for transactions on broker 1 and on others.
type coordinators struct {
	*cluster
	asked []string
	codes []kafka.Errno // of the partitions, in their order
	err   error         // of the way to the broker
}

func (c *coordinators) answer(broker kafka.BrokerID, id string, producer txn.Producer, partitions []string, verify bool) {
	what := "join"
	if verify {
		what = "verify"
	}
	c.asked = append(c.asked, fmt.Sprintf("broker %d: %s %s %d/%d %v", broker, what, id, producer.ID, producer.Epoch, partitions))
}

// AddPartitions takes the place of the coordinator on broker 1.
func (c *coordinators) AddPartitions(_ context.Context, id string, producer txn.Producer,
	partitions []kafka.TopicPartition, verifyOnly bool,
) []error {
	names, errs := make([]string, len(partitions)), make([]error, len(partitions))
	for i, tp := range partitions {
		names[i] = tp.String()
	}
	c.answer(1, id, producer, names, verifyOnly)
	return errs
}

// Send takes the place of the coordinators on other brokers.
func (c *coordinators) Send(_ context.Context, broker kafka.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	asked := kmsg.NewPtrAddPartitionsToTxnRequest()
	asked.SetVersion(request.GetVersion())
	if err := asked.ReadFrom(request.AppendTo(nil)); err != nil || c.err != nil {
		return nil, errors.Join(err, c.err)
	}
	transaction := asked.Transactions[0]
	answered := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: transaction.TransactionalID}
	var names []string
	codes := c.codes
	for _, topic := range transaction.Topics {
		answer := kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: topic.Topic}
		for _, partition := range topic.Partitions {
			names = append(names, fmt.Sprintf("%s-%d", topic.Topic, partition))
			if len(codes) > 0 {
				answer.Partitions = append(answer.Partitions, kmsg.AddPartitionsToTxnResponseTransactionTopicPartition{
					Partition: partition, ErrorCode: int16(codes[0]),
				})
				codes = codes[1:]
			}
		}
		answered.Topics = append(answered.Topics, answer)
	}
	c.answer(broker, transaction.TransactionalID,
		txn.Producer{ID: transaction.ProducerID, Epoch: transaction.ProducerEpoch}, names, transaction.VerifyOnly)
	response := kmsg.NewPtrAddPartitionsToTxnResponse()
	response.Transactions = append(response.Transactions, answered)
	return response, nil
}

func TestTheCoordinatorOfATransactionIsAskedWhereverItIs(t *testing.T) {
	led := func(by kafka.BrokerID) *image.Image {
		return image.Empty().WithTopic(ledBy(1, kafka.TransactionStateTopic, by))
	}
	again := kafka.CoordinatorNotAvailable
	for name, test := range map[string]struct {
		image  *image.Image
		codes  []kafka.Errno
		err    error
		verify bool
		asked  string
		want   []kafka.Errno
	}{
		"there is no topic": {image: image.Empty(), asked: "broker 1: join id 7/1 [a-0 a-1 b-0]", want: make([]kafka.Errno, 3)},
		"here":              {image: led(1), verify: true, asked: "broker 1: verify id 7/1 [a-0 a-1 b-0]", want: make([]kafka.Errno, 3)},
		"nowhere":           {image: led(kafka.NoBroker), want: []kafka.Errno{again, again, again}},
		"on another broker": {
			image: led(2), verify: true, asked: "broker 2: verify id 7/1 [a-0 a-1 b-0]",
			codes: []kafka.Errno{0, kafka.TransactionAbortable, 0}, want: []kafka.Errno{0, kafka.TransactionAbortable, 0},
		},
		"it has yet to hear of a partition": {
			image: led(2), asked: "broker 2: join id 7/1 [a-0 a-1 b-0]",
			codes: []kafka.Errno{kafka.OperationNotAttempted, kafka.UnknownTopicOrPartition, kafka.OperationNotAttempted},
			want:  []kafka.Errno{again, again, again},
		},
		"it leaves partitions out": {
			image: led(2), asked: "broker 2: join id 7/1 [a-0 a-1 b-0]", codes: []kafka.Errno{0}, want: []kafka.Errno{again, again, again},
		},
		"it has moved": {
			image: led(2), asked: "broker 2: join id 7/1 [a-0 a-1 b-0]",
			codes: slices.Repeat([]kafka.Errno{kafka.NotCoordinator}, 3), want: []kafka.Errno{again, again, again},
		},
		"it does not answer": {image: led(2), err: errors.New("cut off"), want: []kafka.Errno{again, again, again}},
	} {
		c := &coordinators{cluster: &cluster{image: test.image}, codes: test.codes, err: test.err}
		j := joiner{broker: 1, metadata: c, here: c, leaders: newLeaders(c, c)}
		var got []kafka.Errno
		partitions := []kafka.TopicPartition{at("a", 0), at("a", 1), at("b", 0)}
		for _, err := range j.AddPartitions(t.Context(), "id", txn.Producer{ID: 7, Epoch: 1}, partitions, test.verify) {
			got = append(got, kafka.CodeOf(err))
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		if want := test.asked; len(c.asked) > 1 || len(c.asked) == 1 && c.asked[0] != want || len(c.asked) == 0 && want != "" {
			t.Errorf("%s: asked %q, want %q", name, c.asked, want)
		}
	}
}
