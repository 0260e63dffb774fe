//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/internal/kafka"
)

// operate sends one request of an operator to a serving broker, without retries.
func operate[R kmsg.Response](a *actor, request kmsg.Request) (R, error) {
	brokers := slices.DeleteFunc(a.brokers(), func(n *node) bool { return n.serving() == nil })
	if len(brokers) == 0 {
		var none R
		return none, errors.New("no broker serves")
	}
	return operateOn[R](a, oneOf(a.random, brokers...), request)
}

func operateOn[R kmsg.Response](a *actor, n *node, request kmsg.Request) (R, error) {
	client := a.client(kgo.SeedBrokers(n.address()), kgo.RequestRetries(0))
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 4*a.session)
	defer cancel()
	response, err := client.SeedBrokers()[0].Request(ctx, request)
	typed, _ := response.(R)
	return typed, err
}

func (s *simulation) runningController() (*node, *firn.Node, error) {
	controller := s.newestImage().Controller
	if controller == kafka.NoBroker {
		return nil, nil, errors.New("there is no controller")
	}
	n := s.nodeOf(controller)
	if process := n.serving(); process != nil && !n.frozen() {
		return n, process, nil
	}
	return nil, nil, fmt.Errorf("%v does not serve", n)
}

// operatorTimeoutMs is the timeout in an operator's requests.
func (s *simulation) operatorTimeoutMs() int32 { return int32(2 * s.session.Milliseconds()) }

func responseError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil {
		return fmt.Errorf("%w: %s", err, *message)
	}
	return err
}

// operating reports whether operators are still to start new work. It blocks during a quiet stretch.
func (a *actor) operating() bool { return !a.over() && !a.since(liveness) }

// votes returns the directory id of each voter.
func (a *actor) votes() (map[int32][16]byte, error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	response, err := operate[*kmsg.DescribeQuorumResponse](a, request)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}
	quorum, votes := response.Topics[0].Partitions[0], map[int32][16]byte{}
	for _, voter := range quorum.CurrentVoters {
		votes[voter.ReplicaID] = voter.ReplicaDirectoryID
	}
	return votes, kerr.ErrorForCode(quorum.ErrorCode)
}
