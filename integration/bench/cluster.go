//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/integration/launch"
)

// clusterNodes is the size of a cluster. Each node has a replica of every partition.
const clusterNodes = 3

// cluster is three nodes of a kind, all on the brokers' processor. Rows share it until one wants other settings.
func (b *bench) cluster(ctx context.Context, kind brokerKind, settings []string) (*running, error) {
	if !slices.Equal(settings, b.clusterSettings) {
		b.stopAll()
		b.clusterSettings = settings
	}
	members, err := launch.Members(ctx, clusterNodes)
	if err != nil {
		return nil, err
	}
	return b.clusterOf(ctx, kind+"-cluster", kind, members, settings)
}

// clusterOf returns the cluster that rows share under a name, and starts it if it does not run.
func (b *bench) clusterOf(
	ctx context.Context, name, kind brokerKind, members []launch.Member, settings []string,
) (*running, error) {
	return b.shared(name, func(dir string) (*running, error) {
		startNode := func(ctx context.Context, i int) (*launch.Broker, error) {
			own := filepath.Join(dir, strconv.Itoa(i+1))
			if err := os.MkdirAll(own, 0o755); err != nil {
				return nil, err
			}
			return b.launch(ctx, kind, own, members[i], append([]string{"min.insync.replicas=2"}, settings...)...)
		}
		nodes := make([]*launch.Broker, clusterNodes)
		starts, starting := errgroup.WithContext(ctx)
		for i := range nodes {
			starts.Go(func() (err error) {
				nodes[i], err = startNode(starting, i)
				return err
			})
		}
		if err := starts.Wait(); err != nil {
			killAll(nodes)
			return nil, err
		}
		r, err := connect(kind, nodes...)
		if err == nil {
			r.startNode = startNode
		}
		return r, err
	})
}

func killAll(nodes []*launch.Broker) {
	for _, node := range nodes {
		if node != nil {
			node.Kill()
		}
	}
}

func (r *running) addresses() (all []string) {
	for _, node := range r.nodes {
		all = append(all, node.Address)
	}
	return all
}

// pids are those of the nodes that live.
func (r *running) pids() (all []int) {
	for _, node := range r.nodes {
		select {
		case <-node.Done():
		default:
			all = append(all, node.PID)
		}
	}
	return all
}

// createReplicated creates a topic on a cluster, and waits until all followers fetch. leader tells the place in nodes
// of a partition's leader; the other two take turns as its successor.
func (r *running) createReplicated(ctx context.Context, name string, partitions int, leader func(int) int) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for partition := range partitions {
		assigned := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition)}
		for i := range clusterNodes {
			place := (leader(partition) + i*(1+partition%2)) % clusterNodes
			assigned.Replicas = append(assigned.Replicas, int32(place+1))
		}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assigned)
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = append(request.Topics, topic)
	request.TimeoutMillis = int32((5 * time.Minute).Milliseconds()) // for ten thousand logs on each node
	answer, err := request.RequestWith(ctx, r.client)
	if err == nil {
		err = kerr.ErrorForCode(answer.Topics[0].ErrorCode)
	}
	if err == nil { // a follower that lacks a record for long would leave the ISR
		err = r.awaitFolders(ctx, name, clusterNodes*partitions)
	}
	if err != nil {
		return fmt.Errorf("create %s on %s: %w", name, r.Name, err)
	}
	producer, err := r.eagerProducer()
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := produceToEach(ctx, producer, name, partitions); err != nil {
		return fmt.Errorf("the first records of %s on %s: %w", name, r.Name, err)
	}
	return nil
}

// retryPause is between two attempts of an eager producer: the default of retry.backoff.ms in Kafka's own clients.
const retryPause = 100 * time.Millisecond

// eagerProducer is idempotent, waits for all replicas, and does not slow down when it has to try again.
func (r *running) eagerProducer() (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(r.addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(retryPause),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }))
}

// produceToEach returns when each partition has acknowledged a record.
func produceToEach(ctx context.Context, producer *kgo.Client, topic string, partitions int) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	defer context.AfterFunc(ctx, producer.Close)() // an idempotent producer does not give up what it has sent
	records := make([]*kgo.Record, partitions)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: int32(i)}
	}
	return errors.Join(producer.ProduceSync(ctx, records...).FirstErr(), ctx.Err())
}
