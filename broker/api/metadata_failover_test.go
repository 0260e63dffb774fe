package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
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

func TestOnlyLibrdkafkaIsToldOfALostBrokerAndOnlyUntilItsNextRefresh(t *testing.T) {
	const refresh = time.Second // of librdkafka while a leader is down
	for name, c := range map[string]struct {
		software string
		request  *kmsg.MetadataRequest
		stopping bool
		listed   int
	}{
		"librdkafka":            {"librdkafka", metadataOf("t"), false, 2},
		"a binding":             {"confluent-kafka-python", metadataOf("t"), false, 2},
		"another client":        {"apache-kafka-java", metadataOf("t"), false, 1},
		"a list of the cluster": {"librdkafka", kmsg.NewPtrMetadataRequest(), false, 1},
		"a controlled shutdown": {"librdkafka", metadataOf("t"), true, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, nil)
				n.createTopic("t", 1)
				hello := kmsg.NewPtrApiVersionsRequest()
				hello.ClientSoftwareName, hello.ClientSoftwareVersion = c.software, "1"
				ask[*kmsg.ApiVersionsResponse](n, hello, 3)
				must(n.meta.Propose(n.conn.Context, command.RegisterBroker{
					ID: 8, Directories: []kafka.UUID{{8}},
					Listeners: []command.Endpoint{{Name: "PLAINTEXT", Host: "other.example", Port: 9093, Protocol: "PLAINTEXT"}},
				}))
				img, changed := n.meta.Image(), image.Delta{BrokersChanged: []kafka.BrokerID{8}}
				serving, _ := img.Broker(8)
				broker := *serving
				broker.Stopping = c.stopping
				n.handlers.Apply(img.WithBroker(&broker), changed)
				fenced := broker
				fenced.Fenced, fenced.Stopping = true, false
				img = img.WithBroker(&fenced)
				n.handlers.options.Routes = func(bool) *image.Image { return img }
				expect := func(when string, want int) {
					t.Helper()
					if got := ask[*kmsg.MetadataResponse](n, c.request, 12).Brokers; len(got) != want {
						t.Errorf("%s: the brokers are %+v, want %d", when, got, want)
					}
				}
				expect("before the handlers have seen the fencing", c.listed)
				n.handlers.Apply(img, changed)
				time.Sleep(refresh)
				n.handlers.Apply(img, changed)
				expect("at the next refresh", c.listed)
				time.Sleep(stillListedFor - refresh)
				expect("in the end", 1)
			})
		})
	}
}
