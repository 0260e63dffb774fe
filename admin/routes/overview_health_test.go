package routes

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/broker/auth/acl"
	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// offlineCluster has a topic without a leader, and no brokers.
type offlineCluster struct{ survey.Metadata }

func (offlineCluster) Image() *image.Image {
	return image.Empty().With(func(next *image.Image) { next.Controller = 1 }).WithTopic(&image.Topic{
		ID: kafka.UUID{1}, Name: "cold",
		Partitions: []*image.Partition{{Leader: kafka.NoBroker, Replicas: []kafka.BrokerID{2}}},
	})
}

func (offlineCluster) Quorum(context.Context) (image.Quorum, error) {
	return image.Quorum{Leader: 1}, nil
}

type noBrokers struct{ rpc.Brokers }

func (noBrokers) CallAll(context.Context, rpc.Kind, []byte) []rpc.Result[[]byte] { return nil }

func TestHealthNamesOnlyTopicsThatTheCallerMayDescribe(t *testing.T) {
	h := &Health{
		Nodes:    &survey.Nodes{Self: 1, Brokers: noBrokers{}, Metadata: offlineCluster{}},
		Cordoned: func(*image.Image) []kafka.BrokerID { return nil },
	}
	h.Attachments = func(context.Context, func(string) bool) []view.Attachment { return nil }
	policy := acl.Policy{Enabled: true, SuperUsers: []string{"User:root"}}
	rules := call.Rules{Authorizer: acl.NewAuthorizer(policy, image.Empty, nil)}
	for user, sees := range map[string]bool{"User:root": true, "User:viewer": false} {
		got, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, view.PathHealth, http.NoBody)
		err := h.Routes()[0].Handler(got, request, call.NewCaller(audit.Who{Principal: user}, rules, "", nil))
		if err != nil || strings.Contains(got.Body.String(), "cold") != sees {
			t.Errorf("%s: %v %s", user, err, got.Body)
		}
	}
}

// silentController has a dedicated controller that describes the quorum, but fails every RPC.
type silentController struct{ survey.Metadata }

func (silentController) Image() *image.Image {
	return image.Empty().With(func(next *image.Image) { next.Controller = 9 })
}

func (silentController) Quorum(context.Context) (image.Quorum, error) {
	return image.Quorum{Leader: 9, Nodes: []image.QuorumNode{{ID: 9, Votes: true, Wanted: true}}}, nil
}

func (silentController) Ask(context.Context, rpc.Kind, []byte) ([]byte, error) {
	return nil, context.DeadlineExceeded
}

func TestHealthReportsAControllerThatSendsNoReport(t *testing.T) {
	h := &Health{
		Nodes:       &survey.Nodes{Self: 1, Brokers: noBrokers{}, Metadata: silentController{}},
		Cordoned:    func(*image.Image) []kafka.BrokerID { return nil },
		Attachments: func(context.Context, func(string) bool) []view.Attachment { return nil },
	}
	all := func(string) bool { return true }
	got := health.Judge(h.gather(t.Context()), health.Sight{Topic: all, Group: all})
	if got.Status != view.Warning || got.Findings[0].Check != "controller_silent" {
		t.Errorf("the report is %+v", got)
	}
}
