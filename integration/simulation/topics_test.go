package simulation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// topic is the model of a topic: what its clients know about it. Faults and checkers find all topics in allTopics.
type topic struct {
	name       string
	id         kadm.TopicID
	partitions []*partition
}

// partition is the model of a partition.
type partition struct {
	topic  *topic
	number int32
	ledger ledger
}

func (p *partition) String() string { return fmt.Sprint(p.topic.name, "-", p.number) }

// createTopic creates a topic with settings KEY=VALUE, and adds it to the model. Call it while preparing.
func (a *actor) createTopic(name string, partitions int32, replicas int16, settings ...string) *topic {
	values := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	admin := a.admin(kgo.RequestTimeoutOverhead(10 * time.Second))
	defer admin.Close()
	ctx, cancel := request()
	defer cancel()
	created, err := admin.CreateTopic(ctx, partitions, replicas, values, name)
	a.must("create topic "+name, err)
	a.tracef("created %s with %d partitions, %d replicas and %v", name, partitions, replicas, settings)
	t := &topic{name: name, id: created.ID}
	for number := range partitions {
		t.partitions = append(t.partitions, &partition{topic: t, number: number})
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.topics = append(a.topics, t)
	return t
}

func (s *simulation) allTopics() []*topic {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.topics)
}

func (s *simulation) allPartitions() (partitions []*partition) {
	for _, t := range s.allTopics() {
		partitions = append(partitions, t.partitions...)
	}
	return partitions
}

// contents is what a partition holds from its log start offset to its high watermark, with control records.
type contents struct {
	start, end int64
	records    []*kgo.Record
}

// read reads a whole partition from its leader.
func (a *actor) read(p *partition, options ...kgo.Opt) (c contents) {
	admin := a.admin()
	defer admin.Close()
	offset := func(list func(context.Context, ...string) (kadm.ListedOffsets, error)) (at int64) {
		a.within(time.Minute, fmt.Sprint("the offsets of ", p, " are listed"), func() error {
			ctx, cancel := request()
			defer cancel()
			listed, err := list(ctx, p.topic.name)
			found, ok := listed.Lookup(p.topic.name, p.number)
			if !ok {
				return fmt.Errorf("the response lacks the partition: %w", err)
			}
			at = found.Offset
			return found.Err
		})
		return at
	}
	c.start, c.end = offset(admin.ListStartOffsets), offset(admin.ListEndOffsets)
	client := a.client(append([]kgo.Opt{
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.topic.name: {p.number: kgo.NewOffset().At(c.start)}}),
		kgo.KeepControlRecords(), // a partition may end with one
	}, options...)...)
	defer client.Close()
	for next := c.start; next < c.end; {
		ctx, cancel := request()
		fetches := client.PollFetches(ctx)
		cancel()
		a.must(fmt.Sprintf("read %v at %d of [%d, %d)", p, next, c.start, c.end), fetches.Err())
		c.records = append(c.records, fetches.Records()...)
		fetches.EachRecord(func(record *kgo.Record) { next = record.Offset + 1 })
	}
	return c
}
