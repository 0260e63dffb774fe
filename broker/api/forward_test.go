package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/api/apitest"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// toController hands requests to the handlers of the controller, as long as it is there.
type toController struct {
	handlers *Handlers
	away     bool
	mute     bool // it carries requests out, and its answers are lost
	carried  int
}

func (c *toController) Forward(ctx context.Context, request []byte) ([]byte, error) {
	if c.away {
		return nil, fmt.Errorf("the controller is away: %w", kafka.NotController)
	}
	c.carried++
	frame, err := c.handlers.Carry(ctx, request)
	if c.mute {
		return nil, fmt.Errorf("the connection is gone: %w", kafka.RequestTimedOut)
	}
	return frame, err
}

func (*toController) ConfirmController(context.Context) error { return kafka.NotController }

// otherBroker has the handlers of a broker that does not lead the quorum, beside those of one that does.
func otherBroker(controller *testNode) (*testNode, *toController) {
	forwarder := &toController{handlers: controller.handlers}
	options := controller.handlers.options
	options.BrokerID, options.Forwarder = testBroker+1, forwarder
	other := *controller
	other.handlers = New(options)
	return &other, forwarder
}

func TestAnyBrokerAnswersLikeTheController(t *testing.T) {
	controller := newTestNode(t, nil)
	broker, forwarder := otherBroker(controller)
	broker.createTopic("flights", 3)
	if _, exists := controller.meta.Image().Topic("flights"); !exists || forwarder.carried != 1 {
		t.Fatalf("the topic exists: %t; %d requests were carried out by the controller", exists, forwarder.carried)
	}
	taken := kmsg.NewPtrCreateTopicsRequest()
	for _, name := range []string{"flights", "bad/name", "too.many"} {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
		if name == "too.many" {
			topic.ReplicationFactor = 9
		}
		taken.Topics = append(taken.Topics, topic)
	}
	unknown := kmsg.NewPtrDeleteTopicsRequest()
	unknown.TopicNames = []string{"unknown"}
	wrong := kmsg.NewPtrIncrementalAlterConfigsRequest()
	resource := kmsg.NewIncrementalAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, "flights"
	value := "soon"
	resource.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &value}}
	wrong.Resources = append(wrong.Resources, resource)
	for _, test := range []struct {
		request kmsg.Request
		version int16
	}{{taken, 7}, {unknown, 5}, {wrong, 1}} {
		here := flatten(t, broker.send(test.request, test.version).Finish())
		there := flatten(t, controller.send(test.request, test.version).Finish())
		if !bytes.Equal(here, there) {
			t.Errorf("%s: the broker answers %q, the controller %q", kmsg.NameForKey(test.request.Key()), here, there)
		}
	}
}

// A broker knows the settings that it was started with, and the controller does not.
func TestABrokerJudgesChangesOfItsOwnSettings(t *testing.T) {
	broker, forwarder := otherBroker(newTestNode(t, nil))
	value := "5000"
	for name, want := range map[string]kafka.Errno{
		fmt.Sprint(testBroker + 1): kafka.None, fmt.Sprint(testBroker): kafka.InvalidRequest,
	} {
		incremental := ask[*kmsg.IncrementalAlterConfigsResponse](broker, &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: &value}},
			}},
		}, 1)
		whole := ask[*kmsg.AlterConfigsResponse](broker, &kmsg.AlterConfigsRequest{
			Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: name,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "log.retention.ms", Value: &value}},
			}},
		}, 2)
		codes := []int16{incremental.Resources[0].ErrorCode, whole.Resources[0].ErrorCode}
		if !slices.Equal(codes, []int16{int16(want), int16(want)}) || forwarder.carried != 0 {
			t.Errorf("broker %s: %v; %d requests were carried out elsewhere", name, codes, forwarder.carried)
		}
	}
	if got := broker.meta.Image().BrokerConfig(fmt.Sprint(testBroker + 1))["log.retention.ms"]; got != value {
		t.Errorf("log.retention.ms is %q", got)
	}
}

// What the broker knows by itself may be old: it must not say that a topic exists or does not, nor that nothing was to do.
func TestWithoutAControllerClientsHearThatNothingWasChanged(t *testing.T) {
	broker, forwarder := otherBroker(newTestNode(t, nil))
	broker.createTopic("flights", 1)
	forwarder.away = true
	expectErrorForEachControllerAPI(t, broker, kafka.NotController)
}

// joinCluster registers a second broker, so that the node is no longer standalone.
func (n *testNode) joinCluster() {
	must(n.meta.Propose(n.conn.Context, command.AdmitBroker{ID: testBroker + 1, Fenced: true, Replaces: -1}))
}

func TestAFormerControllerDoesNotSayThatATopicIsUnknown(t *testing.T) {
	former := newTestNode(t, nil)
	former.joinCluster()
	former.handlers.options.Forwarder = &toController{away: true}
	if img := former.meta.Image(); img.Controller != testBroker || img.Alone() {
		t.Fatalf("the image names controller %d; it is alone: %t", img.Controller, img.Alone())
	}
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames = []string{"created-since"}
	if got := ask[*kmsg.DeleteTopicsResponse](former, request, 5).Topics[0]; got.ErrorCode != int16(kafka.NotController) {
		t.Errorf("the response is %+v", got)
	}
}

func TestAForwardedRequestWithoutAResponseTimesOut(t *testing.T) {
	broker, forwarder := otherBroker(newTestNode(t, nil))
	forwarder.mute = true
	expectErrorForEachControllerAPI(t, broker, kafka.RequestTimedOut)
}

func expectErrorForEachControllerAPI(t *testing.T, broker *testNode, want kafka.Errno) {
	broker.handlers.options.Authorizer = acl.NewAuthorizer(acl.Policy{Enabled: true}, broker.meta.Image, nil)
	name := "unknown"
	requests := map[int16]kmsg.Request{
		wire.KeyCreateTopics: &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: "flights", NumPartitions: 1, ReplicationFactor: 1},
		}},
		wire.KeyDeleteTopics: &kmsg.DeleteTopicsRequest{
			TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}},
		},
		wire.KeyIncrementalAlterConfigs: &kmsg.IncrementalAlterConfigsRequest{
			Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: 2, ResourceName: name}},
		},
		wire.KeyAlterConfigs: &kmsg.AlterConfigsRequest{
			Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: 2, ResourceName: name}},
		},
		wire.KeyCreatePartitions: &kmsg.CreatePartitionsRequest{
			Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: 3}},
		},
		wire.KeyElectLeaders: &kmsg.ElectLeadersRequest{
			Topics: []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{0}}},
		},
	}
	for key := range broker.handlers.controllerRoutes() {
		request := requests[key]
		if request == nil {
			request = apitest.Names{Topic: name}.Request(key)
		}
		served, _ := wire.LookupAPI(key)
		for version := served.ServedFrom; version <= served.Max; version++ {
			answer := ask[kmsg.Response](broker, request, version)
			if text := fmt.Sprintf("%+v", answer); !strings.Contains(text, fmt.Sprintf("ErrorCode:%d ", int16(want))) {
				t.Errorf("%s version %d: %s", served.Name, version, text)
			}
		}
	}
}

// A topic that is created again between the two would be deleted by the second.
func TestARequestThatMayHaveBeenCarriedOutIsNotDoneAgain(t *testing.T) {
	broker, forwarder := otherBroker(newTestNode(t, nil))
	forwarder.mute = true
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "flights", NumPartitions: 1, ReplicationFactor: 1}}
	if got := ask[*kmsg.CreateTopicsResponse](broker, request, 7); kafka.Errno(got.Topics[0].ErrorCode) != kafka.RequestTimedOut {
		t.Errorf("the response is %+v", got)
	}
	if _, exists := broker.meta.Image().Topic("flights"); !exists || forwarder.carried != 1 {
		t.Errorf("the topic exists: %t; the request was carried out %d times", exists, forwarder.carried)
	}
}

func TestTheControllerCarriesOutOnlyWhatChangesTheCluster(t *testing.T) {
	controller := newTestNode(t, nil)
	produce := encodeForwarded(&wire.Request{Key: wire.KeyProduce, Version: 9, Conn: controller.conn}, acl.Policy{})
	for name, request := range map[string][]byte{
		"another API": produce, "nothing": nil, "another version": {9}, "cut short": produce[:4],
	} {
		if frame, err := controller.handlers.Carry(t.Context(), request); err == nil {
			t.Errorf("%s is answered with %q", name, frame)
		} else if name == "another API" && !errors.Is(err, kafka.InvalidRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// termRecorder notes the term to which the last proposal was bound.
type termRecorder struct {
	Metadata
	term uint64
}

func (r *termRecorder) Propose(ctx context.Context, cmd command.Command) (any, error) {
	r.term, _ = command.TermOf(ctx)
	return r.Metadata.Propose(ctx, cmd)
}

func TestAdminRequestAtTheControllerIsBoundToItsTerm(t *testing.T) {
	controller := newTestNode(t, nil)
	options := controller.handlers.options
	recorder := &termRecorder{Metadata: options.Metadata}
	options.Metadata, options.Forwarder = recorder, &toController{away: true}
	controller.handlers = New(options)
	controller.createTopic("flights", 1)
	if want := controller.meta.Image().ControllerTerm; want == 0 || recorder.term != want {
		t.Errorf("proposed in term %d, want %d", recorder.term, want)
	}
}
