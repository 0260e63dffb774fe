package api

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/internal/kafka"
)

func TestAWaitingFetchIsAuthorizedAgain(t *testing.T) {
	const rule = "ALLOW alice READ TOPIC a"
	for _, epoch := range []int32{sessionEpochFinal, sessionEpochInitial} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t, nil)
			id := n.createTopic("a", 1)
			n.secure(rule, "ALLOW bob READ TOPIC a")
			request := fetchRequest("a", id, 0)
			request.MaxWaitMillis, request.SessionEpoch = 60_000, epoch
			alices, bobs := n.as("alice").send(request, 12), n.as("bob").send(request, 12)
			n.expect(apitest.DeleteACLs(rule))
			n.produce("a", 0, "later")

			response := decodeReply[*kmsg.FetchResponse](n, request, alices, 12)
			got := response.Topics[0].Partitions[0]
			if kafka.Errno(got.ErrorCode) != kafka.TopicAuthorizationFailed || len(got.RecordBatches) > 0 || got.HighWatermark != -1 {
				t.Errorf("session epoch %d, without the ACL: %+v", epoch, got)
			}
			if got := decodeReply[*kmsg.FetchResponse](n, request, bobs, 12).Topics[0].Partitions[0]; len(got.RecordBatches) == 0 {
				t.Errorf("session epoch %d, with an ACL: %+v", epoch, got)
			}

			n.expect(apitest.CreateACLs(rule))
			if epoch == sessionEpochInitial {
				request.SessionID, request.SessionEpoch, request.Topics = response.SessionID, 1, nil
			}
			if got := ask[*kmsg.FetchResponse](n.as("alice"), request, 12); len(got.Topics) != 1 || len(got.Topics[0].Partitions[0].RecordBatches) == 0 {
				t.Errorf("session epoch %d, with the ACL again: %+v", epoch, got)
			}
		})
	}
}
