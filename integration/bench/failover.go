//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/retry"
)

const (
	// clientHost runs the producers. The nodes run on the hosts with their ids.
	clientHost launch.Host = 9
	// A fault comes at least startUp after the producers' start, because franz-go refreshes its metadata at most every
	// 5 s, and at least steadyTraffic after each has written to all partitions.
	startUp, steadyTraffic = 5500 * time.Millisecond, 2 * time.Second
	// silentFor exceeds broker.session.timeout.ms. A node that returns earlier makes firn's detector more patient.
	silentFor = 10 * time.Second
	// silentTimeout is the producers' socket timeout where the victim does not close its connections.
	silentTimeout = 2 * time.Second
)

// fault is what happens to one node of a cluster, by its index in the nodes.
type fault func(ctx context.Context, r *running, victim int) (heal func() error, err error)

// failover is a fault that strikes a node while three producers write to the cluster.
type failover struct {
	fault        fault
	ofController bool
	partitions   int
	timeout      time.Duration // of the producers; 0 is their default
}

func waitMetrics() []report.Metric {
	return []report.Metric{report.RdkafkaWait, report.JavaWait, report.FranzWait}
}

func failoverRows() (entries []entry) {
	for _, partitions := range []int{6, 1000} {
		for _, kind := range []struct {
			name, what string
			fault      fault
			timeout    time.Duration
			goal       float64
		}{
			{"kill", "gets `kill -9`", kill, 0, 1.5},
			{"sigstop", "gets SIGSTOP", freeze, silentTimeout, 5},
			{"loss", "silently loses all packets", loseAllPackets, silentTimeout, 5},
			{"sigterm", "gets SIGTERM", terminate, 0, 0.5},
		} {
			for _, role := range []string{"broker", "controller"} {
				f := failover{kind.fault, role == "controller", partitions, kind.timeout}
				who := "A node other than the controller"
				if f.ofController {
					who = "The controller"
				}
				entries = append(entries, entry{run: f.compare, Row: report.Row{
					Name: fmt.Sprintf("failover-%s-%s-p%d", kind.name, role, partitions), Section: report.FailoverSection,
					Class:   report.ClassBToA,
					What:    fmt.Sprintf("%s leads a third of %d partitions and %s", who, partitions, kind.what),
					Subject: "firn", Base: "Kafka", Metrics: waitMetrics(), ByName: true, Seconds: 300,
					Goals: []report.Goal{{Metric: report.RdkafkaWait, Absolute: true, AtMost: true, Value: kind.goal}},
				}})
			}
		}
	}
	return entries
}

func kill(ctx context.Context, r *running, victim int) (func() error, error) {
	r.nodes[victim].Kill()
	return func() error { return r.restart(ctx, victim) }, nil
}

func terminate(ctx context.Context, r *running, victim int) (func() error, error) {
	return func() error { return r.restart(ctx, victim) }, r.nodes[victim].Stop()
}

func freeze(_ context.Context, r *running, victim int) (func() error, error) {
	pid := r.nodes[victim].PID
	return func() error { return syscall.Kill(pid, syscall.SIGCONT) }, syscall.Kill(pid, syscall.SIGSTOP)
}

func loseAllPackets(_ context.Context, r *running, victim int) (func() error, error) {
	host := hostsOf(r.kind)[victim]
	var heals []func() error
	for _, other := range append(slices.Delete(hostsOf(r.kind), victim, victim+1), clientHost) {
		out, errOut := host.Drop(other, "")
		in, errIn := other.Drop(host, "")
		if err := errors.Join(errOut, errIn); err != nil {
			return nil, err
		}
		heals = append(heals, out, in)
	}
	return func() (err error) {
		for _, heal := range heals {
			err = errors.Join(err, heal())
		}
		return err
	}, nil
}

func (r *running) restart(ctx context.Context, i int) error {
	node, err := r.startNode(ctx, i)
	if err == nil {
		r.nodes[i] = node
		r.Broker = r.nodes[0]
	}
	return err
}

// hostsOf returns the hosts of a cluster's nodes. That of firn and that of its rival run at the same time.
func hostsOf(kind brokerKind) []launch.Host {
	if kind == firnAuto {
		return []launch.Host{1, 2, 3}
	}
	return []launch.Host{4, 5, 6}
}

// isolate runs this program again in its own namespaces if a row needs them, and reports whether it has. In that copy
// it creates the hosts.
func isolate(ctx context.Context, rows []report.Row) (ran bool, err error) {
	if !slices.ContainsFunc(rows, func(row report.Row) bool { return strings.Contains(row.Name, "failover") }) {
		return false, nil
	}
	if launch.IsIsolated() {
		err := launch.SetUpRouter()
		for _, host := range slices.Concat(hostsOf(firnAuto), hostsOf(apacheKafka), []launch.Host{clientHost}) {
			err = errors.Join(err, host.Add())
		}
		return false, err
	}
	inside := launch.Isolated()
	if err := inside.Start(); err != nil {
		return false, fmt.Errorf("the failover rows create network namespaces, which needs root: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = inside.Process.Signal(syscall.SIGTERM) })()
	return true, inside.Wait()
}

// compare measures one side after the other. Neither is warmed up.
func (f failover) compare(ctx context.Context, b *bench) (report.Result, error) {
	base, err := f.runs(ctx, b, b.rival(firnAuto))
	if err != nil {
		return report.Result{}, err
	}
	subject, err := f.runs(ctx, b, firnAuto)
	blocks := make([]report.Block, len(subject))
	for i := range blocks {
		blocks[i] = report.Block{Base: base[i : i+1], Subject: subject[i : i+1]}
	}
	return report.Result{Blocks: blocks}, err
}

// runs strikes the cluster of a kind several times. All failover rows share that cluster.
func (f failover) runs(ctx context.Context, b *bench, kind brokerKind) (all []report.Values, err error) {
	const suffix = "-failover"
	for name := range b.brokers {
		if !strings.HasSuffix(string(name), suffix) {
			b.remove(name)
		}
	}
	r, err := b.clusterOf(ctx, kind+suffix, kind, launch.MembersOn(hostsOf(kind)...), nil)
	if err != nil {
		return nil, err
	}
	if r.partitions != f.partitions {
		if r.topic != "" {
			if err := r.drop(ctx, r.topic); err != nil {
				return nil, err
			}
		}
		if r.topic, err = b.topic(ctx, r, f.partitions, nil); err != nil {
			return nil, err
		}
		r.partitions = f.partitions
	}
	for range b.options.effort.blocks {
		values, err := f.run(ctx, b, r)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kind, err)
		}
		b.say("%s: %v", kind, values)
		all = append(all, values)
	}
	return all, nil
}

// run strikes the cluster once, heals it, and checks that it has every record.
func (f failover) run(ctx context.Context, b *bench, r *running) (report.Values, error) {
	if err := r.settle(ctx); err != nil {
		return nil, err
	}
	from, err := r.endOffsets(ctx)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	producers, err := b.startProducers(ctx, r, f.timeout)
	defer producers.kill()
	if err != nil {
		return nil, err
	}
	for _, p := range producers {
		b.beside = append(b.beside, p.cmd.Process.Pid)
	}
	var heal func() error
	result, err := b.once(ctx, &side{run: func(ctx context.Context, _ int64) (_ int64, values report.Values, err error) {
		if err = retry.Sleep(ctx, max(startUp-time.Since(started), steadyTraffic)); err == nil {
			heal, values, err = f.strike(ctx, r, producers)
		}
		b.beside = nil
		return 0, values, err
	}})
	if heal != nil {
		err = errors.Join(err, heal())
	}
	if err == nil {
		err = r.settle(ctx)
	}
	if err != nil {
		return nil, err
	}
	return result.values, producers.verify(ctx, r, from)
}

// strike holds the fault until all producers have caught up, stops them, and returns their longest waits.
func (f failover) strike(ctx context.Context, r *running, all producers) (func() error, report.Values, error) {
	victim, err := r.controller(ctx)
	if err != nil {
		return nil, nil, err
	}
	if !f.ofController {
		victim = (victim + 1) % clusterNodes
	}
	if err := r.checkBalanced(ctx, victim); err != nil {
		return nil, nil, fmt.Errorf("before the fault: %w", err)
	}
	struck := time.Now()
	heal, err := f.fault(ctx, r, victim)
	if err == nil {
		err = all.awaitAcknowledged(ctx, time.Now().Add(time.Second))
	}
	if err == nil {
		err = all.stop()
	}
	if err == nil && f.timeout > 0 {
		err = retry.Sleep(ctx, silentFor-time.Since(struck))
	}
	return heal, all.longestWaits(struck), err
}

// settle waits until every node reports all replicas in sync and the preferred replicas as leaders.
func (r *running) settle(ctx context.Context) error {
	return every(ctx, 250*time.Millisecond, 5*time.Minute, func(ctx context.Context) (err error) {
		for i := range r.nodes {
			if err = r.checkBalanced(ctx, i); err != nil {
				break
			}
		}
		if errors.Is(err, errNotPreferred) {
			_, failed := r.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
			err = errors.Join(err, failed)
		}
		return err
	})
}

var errNotPreferred = errors.New("a partition is not led by its preferred replica")

func (r *running) checkBalanced(ctx context.Context, node int) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.topic}}
	response, err := request.RequestWith(ctx, r.client.Broker(node+1))
	if err != nil {
		return err
	}
	topic := response.Topics[0]
	err = kerr.ErrorForCode(topic.ErrorCode)
	for _, p := range topic.Partitions {
		if len(p.ISR) != clusterNodes {
			return fmt.Errorf("partition %d has the ISR %v", p.Partition, p.ISR)
		}
		if p.Leader != p.Replicas[0] {
			err = errNotPreferred
		}
	}
	return err
}

func (r *running) endOffsets(ctx context.Context) (ends kadm.ListedOffsets, err error) {
	err = every(ctx, 100*time.Millisecond, time.Minute, func(ctx context.Context) (err error) {
		if ends, err = r.admin.ListEndOffsets(ctx, r.topic); err != nil {
			return err
		}
		return ends.Error()
	})
	return ends, err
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
