package routes

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

// Health collects the facts about the cluster and passes them to health.Judge.
type Health struct {
	Nodes    *survey.Nodes
	Cordoned func(*image.Image) []kafka.BrokerID
	// Layers returns the broker settings. It may be nil.
	Layers func(*image.Image) settings.BrokerLayers
	// Risks determines which records a restore from the bucket would lose. It may be nil.
	Risks *survey.Risks
	// Erasures returns the running erasures. It may be nil.
	Erasures func(context.Context) []view.Erasure
	// Links describes the cluster links. It may be nil.
	Links func(context.Context) []view.Link
	// BrokerListener is inter.broker.listener.name.
	BrokerListener string
	// OwnLevel is the highest feature level that this node supports.
	OwnLevel int16
	// Attachments describes the attached clusters.
	Attachments func(ctx context.Context, sees func(topic string) bool) []view.Attachment

	gathering singleflight.Group // concurrent callers share one round of RPCs
}

// Routes returns the route of view.PathHealth.
func (h *Health) Routes() []call.Route {
	return []call.Route{{
		Pattern: "GET " + view.PathHealth, Permission: call.DescribeCluster, Handler: call.JSON(h.get),
		Description: "Returns the [Health], with status 200 whatever it finds. See the [checks](../guides/monitoring.md).",
	}}
}

func (h *Health) get(r *http.Request, c *call.Caller) (view.Health, error) {
	return h.Health(r.Context(), c.SeesTopic, c.SeesGroup), nil
}

// Health checks the cluster's health. The result names only the topics and groups that the caller may see. It takes at
// most rpc.DefaultTimeout.
func (h *Health) Health(ctx context.Context, seesTopic, seesGroup func(name string) bool) view.Health {
	facts, _, _ := h.gathering.Do("", func() (any, error) { return h.gather(context.WithoutCancel(ctx)), nil })
	return health.Judge(facts.(*health.Facts), health.Sight{Topic: seesTopic, Group: seesGroup})
}

func (h *Health) gather(ctx context.Context) *health.Facts {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultTimeout)
	defer cancel()
	meta := h.Nodes.Metadata
	facts := &health.Facts{Node: h.Nodes.Self, BrokerListener: h.BrokerListener, Silent: map[kafka.BrokerID]string{}}
	var asking sync.WaitGroup
	if h.Links != nil {
		asking.Go(func() { facts.Links = h.Links(ctx) })
	}
	if h.Erasures != nil {
		asking.Go(func() { facts.Erasures = h.Erasures(ctx) })
	}
	asking.Go(func() {
		var err error
		if facts.Quorum, err = meta.Quorum(ctx); err != nil {
			facts.Quorum.Leader = kafka.NoBroker
		}
	})
	if h.Risks != nil {
		asking.Go(func() { facts.Risk = &h.Risks.Losses(ctx, kafka.TopicID{}).Risk })
	}
	asking.Go(func() { facts.Attachments = h.Attachments(ctx, func(string) bool { return true }) })
	answers := h.Nodes.CallAll(ctx, rpc.Health, nil)
	asking.Wait()
	facts.Now, facts.Image = time.Now(), meta.Image()
	facts.Cordoned, facts.OwnLevel = h.Cordoned(facts.Image), h.OwnLevel
	if h.Layers != nil {
		facts.Kept = h.Layers(facts.Image).Kept
	}
	for _, answer := range answers {
		result := survey.HealthRPC.Decode(answer)
		_, alive := facts.Image.Alive(answer.Broker)
		_, isBroker := facts.Image.Broker(answer.Broker)
		switch err := result.Err; {
		case err == nil:
			facts.Reports = append(facts.Reports, result.Response)
		case !isBroker && answer.Broker == facts.Quorum.Leader:
			facts.SilentController = err.Error()
		case !alive || errors.Is(err, rpc.ErrFenced):
		case errors.Is(err, context.DeadlineExceeded):
			facts.Silent[answer.Broker] = "no response within " + rpc.DefaultTimeout.String()
		case errors.Is(err, kafka.ClusterAuthorizationFailed):
			facts.Silent[answer.Broker], facts.Rejecting = err.Error(), append(facts.Rejecting, answer.Broker)
		default:
			facts.Silent[answer.Broker] = err.Error()
		}
	}
	return facts
}
