//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/integration/bench/report"
)

// sessionTimeout is the default of broker.session.timeout.ms. Heartbeats come more often than by default, so that it is
// known from outside when the session of a killed node ends.
const (
	sessionTimeout    = 9 * time.Second
	heartbeatInterval = 250 * time.Millisecond
)

func frequentHeartbeats() string {
	return fmt.Sprint("broker.heartbeat.interval.ms=", heartbeatInterval.Milliseconds())
}

func failoverRows() []entry {
	heartbeats := frequentHeartbeats()
	const allowed = 2 * time.Second
	row := func(name, who string, on sideOn) entry {
		return entry{
			Row: report.Row{
				Name: name, Section: "Failover", Class: "A", Subject: "firn", Base: "Kafka",
				What: fmt.Sprintf("In a cluster of three, %s leads 1 000 partitions and gets `kill -9`. With %s, its session of "+
					"%v expires at least %v later. Elections are timed from then until both survivors report a new leader for every "+
					"partition. Produce is timed from the kill until franz-go, retrying every %v, has an acks=all acknowledgement "+
					"from each. Neither side is warmed up",
					who, heartbeats, sessionTimeout, sessionTimeout-heartbeatInterval, retryPause),
				Metrics: []report.Metric{report.NewLeaders, report.ProduceGoesOn},
				Goals: []report.Goal{
					{Metric: report.NewLeaders, Absolute: true, AtMost: true, Value: allowed.Seconds()},
					{Metric: report.ProduceGoesOn, Absolute: true, AtMost: true, Value: (sessionTimeout + allowed).Seconds()},
				},
				ByName: true, Seconds: 700,
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) {
				return b.clusterRow(ctx, on, "", heartbeats)
			},
		}
	}
	return []entry{
		row("failover-broker", "a node other than the controller", killing(false)),
		row("failover-controller", "the controller", killing(true)),
	}
}

// killing is the fail-over of the controller, or of another node.
func killing(controller bool) sideOn {
	return func(_ context.Context, b *bench, r *running) (*side, error) {
		f := &failover{bench: b, cluster: r, ofController: controller, partitions: int(1000 * b.options.effort.scale)}
		return &side{before: f.prepare, run: f.run, after: f.mend}, nil
	}
}

// failover kills a node of a cluster in each run, and starts it again afterwards.
type failover struct {
	bench        *bench
	cluster      *running
	ofController bool
	partitions   int

	victim int // its place in the nodes
	topic  string
}

// prepare picks the victim and has it lead all of a new topic.
func (f *failover) prepare(ctx context.Context) error {
	controller, err := f.cluster.controller(ctx)
	if err != nil {
		return err
	}
	f.victim, f.topic = controller, f.bench.topicName()
	if !f.ofController {
		f.victim = (controller + 1) % clusterNodes
	}
	if err := f.cluster.createReplicated(ctx, f.topic, f.partitions, func(int) int { return f.victim }); err != nil {
		return err
	}
	return f.cluster.sync()
}

func (f *failover) run(ctx context.Context, _ int64) (int64, report.Values, error) {
	producer, err := f.cluster.eagerProducer()
	if err != nil {
		return 0, nil, err
	}
	defer producer.Close()
	if err := errors.Join(produceToEach(ctx, producer, f.topic, f.partitions), f.checkVictim(ctx)); err != nil {
		return 0, nil, err
	}
	killed := time.Now()
	f.cluster.nodes[f.victim].Kill()
	var led, produced time.Duration
	waits, ctx := errgroup.WithContext(ctx)
	waits.Go(func() error {
		defer func() { produced = time.Since(killed) }()
		return produceToEach(ctx, producer, f.topic, f.partitions)
	})
	waits.Go(func() error {
		defer func() { led = time.Since(killed) }()
		return errors.Join(f.awaitLeaders(ctx, f.survivor(1)), f.awaitLeaders(ctx, f.survivor(2)))
	})
	err = waits.Wait()
	return 0, report.Values{
		report.NewLeaders: (led - sessionTimeout + heartbeatInterval).Seconds(), report.ProduceGoesOn: produced.Seconds(),
	}, err
}

// checkVictim fails if an election since prepare has made this another experiment.
func (f *failover) checkVictim(ctx context.Context) error {
	controller, err := f.cluster.controller(ctx)
	if err != nil {
		return err
	}
	moved, err := f.moved(ctx, f.survivor(1))
	if err == nil && (moved > 0 || (controller == f.victim) != f.ofController) {
		err = fmt.Errorf("before node %d of %s is killed %d partitions have left it, and node %d is the controller",
			f.victim+1, f.cluster.Name, moved, controller+1)
	}
	return err
}

// survivor is the first or second node behind the victim.
func (f *failover) survivor(n int) *kgo.Broker {
	return f.cluster.client.Broker((f.victim+n)%clusterNodes + 1)
}

func (f *failover) awaitLeaders(ctx context.Context, at *kgo.Broker) error {
	const pause = 50 * time.Millisecond // the answers are large, and made by the processor that elects
	return every(ctx, pause, time.Minute, func(ctx context.Context) error {
		moved, err := f.moved(ctx, at)
		if err == nil && moved < f.partitions {
			err = fmt.Errorf("%d of %d partitions have a new leader on %s", moved, f.partitions, f.cluster.Name)
		}
		return err
	})
}

// moved is how many partitions another node than the victim leads, as one broker sees it.
func (f *failover) moved(ctx context.Context, at *kgo.Broker) (count int, err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &f.topic}}
	answer, err := at.RetriableRequest(ctx, request)
	if err != nil {
		return 0, err
	}
	for _, partition := range answer.(*kmsg.MetadataResponse).Topics[0].Partitions {
		if partition.Leader >= 0 && int(partition.Leader) != f.victim+1 {
			count++
		}
	}
	return count, nil
}

// mend leaves the cluster as it was found.
func (f *failover) mend(ctx context.Context) error {
	node, err := f.cluster.startNode(ctx, f.victim)
	if err != nil {
		return err
	}
	f.cluster.nodes[f.victim] = node
	f.cluster.Broker = f.cluster.nodes[0]
	return f.cluster.drop(ctx, f.topic)
}

// controller is the place in nodes of the quorum's leader. Kafka's Metadata names any broker.
func (r *running) controller(ctx context.Context) (place int, err error) {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}},
	}
	err = eventually(ctx, time.Minute, func(ctx context.Context) error {
		answer, err := request.RequestWith(ctx, r.client)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
			return err
		}
		quorum := answer.Topics[0].Partitions[0]
		place = int(quorum.LeaderID) - 1
		return kerr.ErrorForCode(quorum.ErrorCode)
	})
	return place, err
}
