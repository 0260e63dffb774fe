//go:build integration

package guards

import (
	"fmt"
	"io"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/group/streams/topology"
	"github.com/firnlog/firn/broker/wire"
)

// grown decodes a fuzzer's body and extends one of its lists, since mutation alone rarely makes a large request.
func grown(request kmsg.Request, body []byte, list uint8, count uint16) bool {
	if len(body) > 1<<10 || wire.BoundedDecode(&wire.Request{Key: request.Key(), Version: latest(request).GetVersion(), Body: body}, request) != nil {
		return false
	}
	if lists := listsOf(reflect.TypeOf(request)); count > 0 {
		fill(reflect.ValueOf(request), lists[int(list/2)%len(lists)], []shape{repeated, distinct}[list%2], int(count%8192))
	}
	_, allowed := costOf(request)
	return allowed
}

func FuzzTopologyCost(f *testing.F) {
	seed := latest(apitest.StreamsJoin("g", "m", apitest.Aggregation("g", "t")...))
	for list := range uint8(26) {
		f.Add(seed.AppendTo(nil), list, uint16(1000), uint16(10))
	}
	f.Add(seed.AppendTo(nil), uint8(0), uint16(0), uint16(10_000))
	f.Fuzz(func(t *testing.T, body []byte, list uint8, count, partitions uint16) {
		request := kmsg.NewPtrStreamsGroupHeartbeatRequest()
		if !grown(request, body, list, count) || request.Topology == nil {
			return
		}
		used := allocated(func() {
			if parsed, err := topology.New(request.Topology); err == nil {
				parsed.Layout(func(string) int32 { return int32(partitions) })
				parsed.Layout(func(name string) int32 { return int32(len(name)%2) * int32(partitions) })
			}
		})
		if cost, _ := costOf(request); used > garbageFactor*cost+1<<20 {
			t.Errorf("allocated %d KiB, but %d KiB are reserved", used>>10, cost>>10)
		}
	})
}

func FuzzShareRequestCost(f *testing.F) {
	// The node logs to the test's output, which a fuzz target must not use.
	node := startNode(silent{f})
	c := connect(f, node, admin)
	names := apitest.Names{Topic: "t", TopicID: c.createTopic(f, "t", 2), Group: "g"}
	c.startCoordinators(f)
	c.must(f, shareJoin("g", "t"))
	fetch := latest(names.Request(wire.KeyShareFetch)).(*kmsg.ShareFetchRequest)
	fetch.MaxRecords, fetch.MaxBytes = 100, 1<<20
	open := *fetch
	fetch.Topics = []kmsg.ShareFetchRequestTopic{{Partitions: []kmsg.ShareFetchRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{LastOffset: 1 << 40, AcknowledgeTypes: []int8{1}}},
	}}}}
	for list := range uint8(12) {
		f.Add(true, fetch.AppendTo(nil), list, uint16(2000))
		f.Add(false, latest(names.Request(wire.KeyShareAcknowledge)).AppendTo(nil), list, uint16(2000))
	}
	f.Fuzz(func(t *testing.T, fetches bool, body []byte, list uint8, count uint16) {
		request := kmsg.RequestForKey(map[bool]int16{true: wire.KeyShareFetch, false: wire.KeyShareAcknowledge}[fetches])
		if !grown(request, body, list, count) {
			return
		}
		switch r := request.(type) { // into the open session
		case *kmsg.ShareFetchRequest:
			r.GroupID, r.MemberID, r.ShareSessionEpoch, r.MaxWaitMillis = open.GroupID, open.MemberID, 1, 0
			if len(r.Topics) > 0 {
				r.Topics[0].TopicID = names.TopicID
			}
		case *kmsg.ShareAcknowledgeRequest:
			r.GroupID, r.MemberID, r.ShareSessionEpoch = open.GroupID, open.MemberID, 1
			if len(r.Topics) > 0 {
				r.Topics[0].TopicID = names.TopicID
			}
		}
		c.must(t, names.Request(wire.KeyProduce))
		c.must(t, &open)
		o := c.send(t, request)
		checkCost(t, fmt.Sprintf("%T", request), request, o)
		if o.response == nil {
			t.Fatal("the connection was closed")
		}
	})
}

type silent struct{ testing.TB }

func (silent) Output() io.Writer { return io.Discard }
