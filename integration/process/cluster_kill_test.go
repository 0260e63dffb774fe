//go:build integration

package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// changes is a stream of topic creations and changes of their settings, with what was answered as done.
type changes struct {
	t     testing.TB
	admin *kadm.Client
	name  string
	more  chan struct{} // gets one for each change that is answered while await listens

	mu       sync.Mutex                 // guards the fields below
	topics   map[string]map[string]bool // the values that retention.ms may have, by topic
	answered int
	failed   int
	longest  time.Duration // between two answers
}

// run makes a topic, changes its setting twice, and goes on until ctx ends.
func (c *changes) run(ctx context.Context) {
	last := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		topic := fmt.Sprintf("%s-%d", c.name, i)
		done := c.do(ctx, topic, "1000000", func(ctx context.Context) error {
			_, err := c.admin.CreateTopic(ctx, 1, 1, map[string]*string{"retention.ms": new("1000000")}, topic)
			return err
		})
		for value := 2_000_000; done && value <= 3_000_000; value += 1_000_000 {
			text := strconv.Itoa(value)
			done = c.do(ctx, topic, text, func(ctx context.Context) error {
				answers, err := c.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: &text}}, topic)
				if err != nil {
					return err
				}
				return answers[0].Err
			})
		}
		if done {
			c.mu.Lock()
			c.longest = max(c.longest, time.Since(last))
			c.mu.Unlock()
			last = time.Now()
		}
	}
}

// do asks for one change and notes what became of it. A change without an answer may have happened or not.
func (c *changes) do(ctx context.Context, topic, value string, ask func(context.Context) error) (done bool) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	err := ask(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.answered++
		c.topics[topic] = map[string]bool{value: true}
		select {
		case c.more <- struct{}{}:
		default:
		}
		return true
	}
	c.failed++
	if c.topics[topic] != nil {
		c.topics[topic][value] = true
	}
	if code := (*kerr.Error)(nil); errors.As(err, &code) && !code.Retriable && code != kerr.TopicAlreadyExists {
		c.t.Errorf("%s to %s: %v", topic, value, err)
	}
	return false
}

// await returns after some more changes.
func (c *changes) await(count int) {
	for range count {
		<-c.more
	}
}

// missing compares what one broker knows with what was answered as done.
func (c *changes) missing(ctx context.Context, broker *kgo.Broker) (wrong []string, err error) {
	request := kmsg.NewPtrDescribeConfigsRequest()
	for topic := range c.topics {
		resource := kmsg.NewDescribeConfigsRequestResource()
		resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, topic
		resource.ConfigNames = []string{"retention.ms"}
		request.Resources = append(request.Resources, resource)
	}
	answer, err := broker.RetriableRequest(ctx, request)
	if err != nil {
		return nil, err
	}
	described, ok := answer.(*kmsg.DescribeConfigsResponse)
	if !ok || len(described.Resources) != len(c.topics) {
		return nil, fmt.Errorf("the answer is %v", answer)
	}
	for _, topic := range described.Resources {
		value := "none"
		if len(topic.Configs) == 1 && topic.Configs[0].Value != nil {
			value = *topic.Configs[0].Value
		}
		if want := c.topics[topic.ResourceName]; topic.ErrorCode != 0 || !want[value] {
			wrong = append(wrong, fmt.Sprintf("%s has %s, %v; want %v", topic.ResourceName, value,
				kerr.ErrorForCode(topic.ErrorCode), slices.Collect(maps.Keys(want))))
		}
	}
	return wrong, nil
}

// TestAClusterKeepsWhatItAnsweredWhileItsNodesAreKilled kills each of three nodes in turn for a minute, while clients make
// topics and change their settings. What was answered as done must be there on all nodes afterwards.
//
//suite:release
func TestAClusterKeepsWhatItAnsweredWhileItsNodesAreKilled(t *testing.T) {
	const lasts, between = time.Minute, 50
	v := ServeCluster(t, 3)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var streams []*changes
	var running sync.WaitGroup
	for i := range 2 {
		client, err := kgo.NewClient(kgo.SeedBrokers(v.Addresses()...), kgo.MetadataMinAge(50*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		c := &changes{t: t, admin: kadm.NewClient(client), name: fmt.Sprint("s", i), more: make(chan struct{}),
			topics: map[string]map[string]bool{}}
		streams = append(streams, c)
		running.Go(func() { c.run(ctx) })
	}
	kills, longest := 0, time.Duration(0)
	for began := time.Now(); time.Since(began) < lasts; kills++ {
		streams[0].await(between) // the stream runs on all three
		i := kills % len(v.Nodes)
		v.Nodes[i].Kill()
		killed := time.Now()
		v.Start(i)
		away := time.Since(killed)
		longest = max(longest, away)
		t.Logf("kill %d: node %d was away for %v", kills+1, i+1, away.Round(time.Millisecond))
	}
	stop()
	running.Wait()
	for _, c := range streams {
		t.Logf("%s: %d changes done, %d without an answer or refused, %v at most between two topics", c.name, c.answered, c.failed,
			c.longest.Round(time.Millisecond))
		if c.answered < 10*kills {
			t.Errorf("%s: only %d changes were answered as done", c.name, c.answered)
		}
		for i, node := range v.Nodes {
			c.expectOn(node, i+1)
		}
	}
	t.Logf("%d kills, away for %v at most", kills, longest.Round(time.Millisecond))
}

// expectOn asks one node alone for everything. Its image may be a moment behind.
func (c *changes) expectOn(node *Node, id int) {
	c.t.Helper()
	client := node.Client()
	if err := client.Ping(c.t.Context()); err != nil { // which tells it the brokers
		c.t.Error(err)
		return
	}
	for deadline := time.Now().Add(patience); ; {
		wrong, err := c.missing(c.t.Context(), client.Broker(id))
		switch {
		case err == nil && len(wrong) == 0:
			return
		case time.Now().After(deadline):
			c.t.Errorf("node at %s, %v: %d topics are wrong, the first: %v", node.Kafka, err, len(wrong), wrong[:min(5, len(wrong))])
			return
		}
	}
}
