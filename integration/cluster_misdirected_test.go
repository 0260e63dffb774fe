//go:build integration

package integration

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

// A client that has resolved the leader's name to another broker retries on that connection until the broker closes it.
func TestAConnectionThatKeepsAskingTheWrongBrokerIsClosed(t *testing.T) {
	for name, send := range map[string]func(*brokerConn) error{
		"produce": func(b *brokerConn) error { return b.produce("t") },
		"fetch": func(b *brokerConn) error {
			request := kmsg.NewPtrFetchRequest()
			request.ReplicaID, request.MinBytes, request.Topics = -1, 1, []kmsg.FetchRequestTopic{{
				Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()},
			}}
			return kerr.ErrorForCode(b.exchange(request, 10).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inReplicated(t, 1, func(c *testbed.Cluster) {
				c.CreateOn([]int{1, 2, 3}, "t", nil)
				wrong := dialBroker(c, 2)
				// Rejections that lie far apart, as after separate leader changes, leave the connection open.
				for _, wait := range []int{1, 10, 10, 10, 10, 1, 1, 2} {
					c.Sleep(time.Duration(wait) * time.Second)
					if err := send(wrong); !errors.Is(err, kerr.NotLeaderForPartition) {
						c.Fatalf("broker 2 responds with %v", err)
					}
				}
				if _, err := wrong.conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
					c.Errorf("after 4 s of rejections a read returns %v", err)
				}
			})
		})
	}
}
