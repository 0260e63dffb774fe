//go:build integration

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
)

// progressTimeout is how long a request may keep failing that the guarantees promise to succeed. They allow 15 seconds
// for a failover; the rest is for the retries of clients, whose requests may hang on the faulty node.
const progressTimeout = time.Minute

// progress checks that writes, offset commits, transactions and admin requests succeed while the permanent faults last.
func progress(a *actor) {
	a.on(liveness, func(a *actor) {
		a.awaitActivity()
		outcasts, _ := a.permanentFaults()
		healthy := slices.DeleteFunc(a.nodes(), func(n *node) bool { return slices.Contains(outcasts, n) })
		a.awaitServing(healthy...)
		o := outlook{outcasts, slices.DeleteFunc(healthy, func(n *node) bool { return !n.broker })}
		var probes sync.WaitGroup
		probe := func(run func(a *actor)) {
			child := a.child()
			probes.Go(func() { run(child) })
		}
		for _, p := range a.allPartitions() {
			probe(func(a *actor) {
				o.expect(a, fmt.Sprint("a write to ", p), func() error { return a.writeOne(p, o.brokers) }, p.name)
				o.expectConfirmedISR(a, p)
			})
		}
		probe(o.useNewTopic)
		probes.Wait()
		a.reach(progressBesideOutcast, len(outcasts))
		if a.bucketFails() {
			a.reach(progressWithoutBucket, 1)
		}
	})
}

// outlook derives from docs/reference/guarantees.md what must be available.
type outlook struct {
	outcasts []*node
	brokers  []*node // the healthy ones
}

// expect repeats a request until it succeeds, or until one of the partitions that it needs is not promised.
func (o outlook) expect(a *actor, what string, attempt func() error, needs ...kafka.TopicPartition) {
	a.within(progressTimeout, what+" succeeds", func() error {
		var states []string
		for _, p := range a.sample().partitions {
			if !slices.Contains(needs, p.name()) {
				continue
			}
			if !o.promises(a, p) {
				a.tracef("%s is not promised: %v", what, p.placed)
				return nil
			}
			states = append(states, fmt.Sprint(p.placed, p.replicas))
		}
		if err := attempt(); err != nil {
			return fmt.Errorf("%w; faulty nodes: %v; partitions: %v", err, o.outcasts, states)
		}
		return nil
	})
}

// promises reports whether a partition must accept writes with acks=all.
func (o outlook) promises(a *actor, p sampled) bool {
	healthy := func(id kafka.BrokerID) bool { return !slices.Contains(o.outcasts, a.nodeOf(id)) }
	usable := slices.DeleteFunc(slices.Clone(p.Original()), func(id kafka.BrokerID) bool { return !healthy(id) })
	if a.bucketFails() && (p.Tier != nil || p.topic == offsetsTopic) {
		lost := a.mayHaveLost(p.id)
		if a.excuse("replica-needs-bucket", lost && p.restarts(p.Leader)) ||
			a.excuse("unused-offsets-partition", p.topic == offsetsTopic && a.mayLookLost(p)) {
			return false
		}
		if p.Tier != nil && p.Leader != kafka.NoBroker {
			usable = slices.DeleteFunc(usable, func(id kafka.BrokerID) bool {
				return a.excuse("replica-needs-bucket", !p.CountsOn(id) || lost && p.restarts(id))
			})
		}
	}
	if a.excuse("too-few-replicas", len(usable) < minimumISR(p, o.outcasts...)) {
		return false
	}
	complete := func(id kafka.BrokerID) bool { return healthy(id) && !slices.Contains(p.Restarted, id) }
	switch {
	case slices.ContainsFunc(p.ISR, complete):
		return true
	case a.excuse("unhealthy-last-replica", p.Leader != kafka.NoBroker):
		return false
	case slices.ContainsFunc(p.Eligible, complete):
		return true
	}
	return !slices.ContainsFunc(o.outcasts, func(n *node) bool {
		return a.excuse("awaited-replica",
			a.mayWaitFor(n, p.name()) || slices.Contains(p.Witnesses, n.brokerID()) && a.createdOnCrashedReplica(p))
	})
}

// createdOnCrashedReplica reports whether a restarted replica was down when the partition was created.
// noteCrash has then not seen the partition, whose replicas were all in sync at first.
func (s *simulation) createdOnCrashedReplica(p sampled) bool {
	s.model.mu.Lock()
	created := s.model.historyByID[p.id].created
	s.model.mu.Unlock()
	return slices.ContainsFunc(s.conditions(), func(c condition) bool {
		return c.kind == nodeDown && slices.Contains(p.Restarted, c.node.brokerID()) &&
			c.since.Before(created) && (c.until.IsZero() || c.until.After(created))
	})
}

// restarts reports whether a replica's log has started again without records, or has to.
func (p sampled) restarts(id kafka.BrokerID) bool {
	return slices.ContainsFunc(p.replicas, func(r seenReplica) bool {
		return r.broker() == id && (r.LocalStart >= r.End || p.Tier != nil && r.End < p.Tier.End || r.AwaitsEpochs())
	})
}

// mayLookLost reports whether the leader of an empty partition cannot know that nothing was ever written: a fault may
// have kept the first leader from loading it, and this one has not been running and in the ISR all the time.
func (s *simulation) mayLookLost(p sampled) bool {
	leader, led := p.leader()
	if !led || leader.End > 0 {
		return false
	}
	s.model.mu.Lock()
	h := s.model.historyByID[p.id]
	created, stayed := h.created, slices.Contains(h.alwaysInSync, p.Leader)
	s.model.mu.Unlock()
	var unloaded bool
	for _, c := range s.conditions() {
		if c.kind == bucketAway || !c.until.IsZero() && c.until.Before(created.Add(-s.session)) {
			continue
		}
		unloaded = unloaded || c.since.Before(created.Add(s.session))
		stayed = stayed && c.node != leader.on && c.peer != leader.on
	}
	return unloaded && !stayed
}

// expectConfirmedISR waits until a partition with a healthy leader would no longer wait, after a power loss, for
// replicas that have left its ISR.
func (o outlook) expectConfirmedISR(a *actor, p *partition) {
	a.within(progressTimeout, fmt.Sprint("the leader of ", p, " confirms its ISR"), func() error {
		spec, found := a.newestImage().PartitionByID(p.id)
		if !found || spec.Leader == kafka.NoBroker || slices.Contains(o.outcasts, a.nodeOf(spec.Leader)) ||
			!slices.ContainsFunc(spec.Witnesses, func(id kafka.BrokerID) bool { return !spec.CountsOn(id) }) {
			return nil
		}
		return fmt.Errorf("the ISR is %v, and the witnesses are %v", spec.ISR, spec.Witnesses)
	})
}

// minimumISR is that of the topic's settings, not what the controller has made of them.
func minimumISR(p sampled, faulty ...*node) int {
	at := slices.IndexFunc(p.replicas, func(r seenReplica) bool { return !slices.Contains(faulty, r.on) })
	if at < 0 { // a faulty node may have missed a change
		return len(p.Original())
	}
	return min(int(p.replicas[at].Config.MinInsyncReplicas), len(p.Original()))
}

func (s *simulation) bucketFails() bool {
	return slices.ContainsFunc(s.conditions(), func(c condition) bool { return c.kind == bucketAway && c.until.IsZero() })
}

// writeOne writes a record with acks=all by a new client, which knows only one of the given brokers at first.
func (a *actor) writeOne(p *partition, brokers []*node) error {
	client := a.rawClient(kgo.DisableIdempotentWrite(), kgo.SeedBrokers(oneOf(a.random, brokers...).address()))
	defer client.Close()
	return client.produce(a, p, true)
}

// attempt runs one try of a request on a new client, which knows only one of the given brokers at first.
func (a *actor) attempt(brokers []*node, try func(context.Context, *kgo.Client) error, options ...kgo.Opt) error {
	client := a.client(append(options, kgo.SeedBrokers(oneOf(a.random, brokers...).address()))...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	defer context.AfterFunc(ctx, client.Close)() // a producer ignores the context of a record that it has sent
	return try(ctx, client)
}

// useNewTopic creates a topic, changes it, commits offsets and transactions with each coordinator, and deletes it.
func (o outlook) useNewTopic(a *actor) {
	const name = "progress"
	admin := func(what string, try func(context.Context, *kadm.Client) error, needs ...kafka.TopicPartition) {
		o.expect(a, what, func() error {
			return a.attempt(o.brokers, func(ctx context.Context, client *kgo.Client) error {
				return try(ctx, kadm.NewClient(client))
			})
		}, needs...)
	}
	admin("CreateTopics", func(ctx context.Context, client *kadm.Client) error {
		_, err := client.CreateTopic(ctx, 1, int16(min(3, len(o.brokers))), nil, name)
		return unless(err, kerr.TopicAlreadyExists)
	})
	admin("IncrementalAlterConfigs", func(ctx context.Context, client *kadm.Client) error {
		minimum := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("2")}}
		altered, err := client.AlterTopicConfigs(ctx, minimum, name)
		if err != nil {
			return err
		}
		return altered[0].Err
	})
	for _, id := range []string{"progress-0", "progress-1"} { // their coordinators are neighboring partitions
		admin("the first commit of group "+id, func(ctx context.Context, client *kadm.Client) error {
			var offsets kadm.Offsets
			offsets.AddOffset(name, 0, 1, -1)
			return client.CommitAllOffsets(ctx, id, offsets)
		}, a.coordinatorPartition(offsetsTopic, id))
		o.expect(a, "a transaction of "+id, func() error {
			return a.attempt(o.brokers, func(ctx context.Context, client *kgo.Client) error {
				if err := client.BeginTransaction(); err != nil {
					return err
				}
				if err := client.ProduceSync(ctx, &kgo.Record{Topic: name}).FirstErr(); err != nil {
					return err
				}
				return client.EndTransaction(ctx, kgo.TryCommit)
			}, kgo.TransactionalID(id))
		}, a.coordinatorPartition(transactionsTopic, id), kafka.TopicPartition{Topic: name})
	}
	admin("DeleteTopics", func(ctx context.Context, client *kadm.Client) error {
		_, err := client.DeleteTopic(ctx, name)
		return unless(err, kerr.UnknownTopicOrPartition)
	})
}

// unless drops the error that a retry gets after an attempt whose response was lost.
func unless(err, repeated error) error {
	if errors.Is(err, repeated) {
		return nil
	}
	return err
}

// coordinatorPartition is the partition of an internal topic that has a group or a transactional id.
func (a *actor) coordinatorPartition(topic, key string) kafka.TopicPartition {
	config, err := a.nodes()[0].config()
	a.must("load the configuration", err)
	partitions := config.OffsetsTopic.Partitions
	if topic == transactionsTopic {
		partitions = config.TransactionTopic.Partitions
	}
	if created, exists := a.newestImage().TopicInfo(topic); exists { // another node's file may have decided
		partitions = created.PartitionCount
	}
	return kafka.TopicPartition{Topic: topic, Partition: partitionOfKey(key, partitions)}
}
