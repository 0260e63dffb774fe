package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/wirestring"
	"github.com/firnlog/firn/metastore/command"
)

// A string of the protocol has at most 32,767 bytes, but an error message may quote a string of that size.
func TestAnErrorThatQuotesALongStringIsStillSent(t *testing.T) {
	long := strings.Repeat("x", math.MaxInt16)
	for name, configs := range map[string][]kmsg.CreateTopicsRequestTopicConfig{
		"value": {{Name: "retention.ms", Value: &long}},
		"name":  {{Name: long, Value: new("1")}},
		// Quoting makes four bytes of each of these.
		"escapes": {{Name: "retention.ms", Value: new("x" + strings.Repeat("\x01", 8200) + "x")}},
	} {
		t.Run(name, func(t *testing.T) {
			broker, _ := otherBroker(newTestNode(t, nil))
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{
				{Topic: "t", NumPartitions: 1, ReplicationFactor: 1, Configs: configs},
			}
			got := ask[*kmsg.CreateTopicsResponse](broker, request, 7).Topics[0]
			if got.ErrorCode != int16(kafka.InvalidConfig) {
				t.Errorf("the error is %v", kafka.Errno(got.ErrorCode))
			}
		})
	}
}

const throttledLeaders = "leader.replication.throttled.replicas"

// replicasOn returns a list of 1,000 replicas for each broker, which takes about 9,000 bytes.
func replicasOn(brokers ...int) string {
	var replicas []string
	for _, broker := range brokers {
		for partition := range 1000 {
			replicas = append(replicas, fmt.Sprintf("%d:%d", partition, broker))
		}
	}
	return strings.Join(replicas, ",")
}

func (n *testNode) changeThrottled(op kmsg.IncrementalAlterConfigOp, value string, want kafka.Errno) {
	n.t.Helper()
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: throttledLeaders, Op: op, Value: &value}},
	}}
	if got := ask[*kmsg.IncrementalAlterConfigsResponse](n, request, 1).Resources[0]; got.ErrorCode != int16(want) {
		n.t.Fatalf("%v: the error is %v, want %v", op, kafka.Errno(got.ErrorCode), want)
	}
}

func (n *testNode) expectThrottled(want string) {
	n.t.Helper()
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t", ConfigNames: []string{throttledLeaders}},
	}
	for _, version := range []int16{1, 4} {
		got := deref(ask[*kmsg.DescribeConfigsResponse](n, request, version).Resources[0].Configs[0].Value)
		if got != want {
			n.t.Errorf("version %d describes %d bytes that differ from the %d expected", version, len(got), len(want))
		}
	}
}

// Each request is small, but the list that APPEND builds is not.
func TestAnAppendBeyondTheLongestStringIsRejected(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("t", 1)
	n.changeThrottled(kmsg.IncrementalAlterConfigOpAppend, replicasOn(1001, 1002, 1003), kafka.None)
	n.changeThrottled(kmsg.IncrementalAlterConfigOpAppend, replicasOn(1004), kafka.InvalidConfig)
	n.expectThrottled(replicasOn(1001, 1002, 1003))
}

func TestAStoredSettingBeyondTheLongestStringIsDescribedAndRepaired(t *testing.T) {
	n := newTestNode(t, nil)
	n.createTopic("t", 1)
	long := replicasOn(1001, 1002, 1003, 1004, 1005)
	must(n.handlers.options.Metadata.Propose(t.Context(), command.AlterConfigs{
		Resource: command.ResourceTopic, Name: "t", Ops: []command.ConfigOp{{Name: throttledLeaders, Value: &long}},
	}))
	truncated := long[:math.MaxInt16-3] + "..."
	n.expectThrottled(truncated)
	n.changeThrottled(kmsg.IncrementalAlterConfigOpSet, truncated, kafka.InvalidConfig)
	n.changeThrottled(kmsg.IncrementalAlterConfigOpSubtract, replicasOn(1001), kafka.None) // still too long
	n.changeThrottled(kmsg.IncrementalAlterConfigOpSubtract, replicasOn(1002), kafka.None)
	n.expectThrottled(replicasOn(1003, 1004, 1005))
}

func TestAPanicFailsOnlyTheForwardedRequest(t *testing.T) {
	n := newTestNode(t, nil)
	request := encodeForwarded(&wire.Request{Key: wire.KeyCreateTopics, Version: 7, Conn: n.conn}, acl.Policy{})
	for _, handle := range []route{
		func(context.Context, *wire.Request) wire.Reply { panic("at once") },
		func(context.Context, *wire.Request) wire.Reply {
			return wire.Reply{Finish: func() *wire.Response { panic("later") }}
		},
	} {
		n.handlers.forwardedRoutes[wire.KeyCreateTopics] = handle
		if _, err := n.handlers.Carry(t.Context(), request); !errors.Is(err, kafka.UnknownServerError) {
			t.Errorf("the error is %v", err)
		}
	}
}

func TestAnHTTPCallersLongStringIsRejected(t *testing.T) {
	o := &OnBehalf{handlers: &Handlers{}, brokers: tellingBrokers{}}
	request := &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{strings.Repeat("g", math.MaxInt16+1)}}
	if _, err := o.Send(t.Context(), audit.Who{}, 2, request); !errors.Is(err, wirestring.ErrTooLong) {
		t.Errorf("the error is %v", err)
	}
}
