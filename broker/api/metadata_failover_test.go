package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func metadataOf(topic string) *kmsg.MetadataRequest {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	return request
}

func TestAQueuedMetadataResponseNamesTheLeadersOfWhenItIsSent(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("t", 1)
	n.conn.Queued = func() bool { return true }
	request := metadataOf("t")
	reply := n.send(request, 12)
	n.bumpEpoch()
	if p := decodeReply[*kmsg.MetadataResponse](n, request, reply, 12).Topics[0].Partitions[0]; p.LeaderEpoch != 1 {
		t.Errorf("the response has the leader epoch %d, want 1", p.LeaderEpoch)
	}
}
