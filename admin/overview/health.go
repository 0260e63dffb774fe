package report

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/firnlog/firn/admin"
	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// HealthRPC returns a node's report; Watch.Report handles it.
const HealthRPC = rpc.Method[struct{}, health.Report](rpc.Health)

// Health gathers the facts of the whole cluster, and has them judged.
type Health struct {
	Nodes    *Nodes
	Cordoned func(*image.Image) []kafka.BrokerID
	// BrokerListener is inter.broker.listener.name.
	BrokerListener string

	gathering singleflight.Group // callers who come together share the questions
}

var _ admin.Health = (*Health)(nil)

// Health implements admin.Health. It takes rpc.DefaultTimeout at most, whoever is gone.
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
	asking.Go(func() {
		var err error
		if facts.Quorum, err = meta.Quorum(ctx); err != nil {
			facts.Quorum.Leader = kafka.NoBroker
		}
	})
	answers := h.Nodes.callAll(ctx, rpc.Health, nil)
	asking.Wait()
	facts.Now, facts.Image = time.Now(), meta.Image()
	facts.Cordoned = h.Cordoned(facts.Image)
	for _, answer := range answers {
		result := HealthRPC.Decode(answer)
		_, alive := facts.Image.Alive(answer.Broker)
		switch err := result.Err; {
		case err == nil:
			facts.Reports = append(facts.Reports, result.Response)
		case errors.Is(err, rpc.ErrUnsupported):
			facts.Older = append(facts.Older, answer.Broker)
		case !alive || errors.Is(err, rpc.ErrFenced):
		case errors.Is(err, context.DeadlineExceeded):
			facts.Silent[answer.Broker] = "nothing came within " + rpc.DefaultTimeout.String()
		case errors.Is(err, kafka.ClusterAuthorizationFailed):
			facts.Silent[answer.Broker], facts.Rejecting = err.Error(), append(facts.Rejecting, answer.Broker)
		default:
			facts.Silent[answer.Broker] = err.Error()
		}
	}
	return facts
}
