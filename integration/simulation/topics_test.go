//go:build integration

package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/kafka"
)

// topic is a topic that exists until the end of the run. Faults and checkers find all of them in allTopics. It is
// immutable: added partitions replace it.
type topic struct {
	name       string
	id         kadm.TopicID
	partitions []*partition
	shared     bool // any workload may write to it and change it
	padding    int  // of the values of its records
}

// partition is a partition with its model.
type partition struct {
	topic  *topic
	number int32
	*history
}

func (p *partition) String() string { return p.name.String() }

// withPartitions returns a copy of a topic that has a number of partitions.
func (s *simulation) withPartitions(t topic, count int) *topic {
	s.model.mu.Lock()
	defer s.model.mu.Unlock()
	t.partitions = slices.Clone(t.partitions)
	for number := int32(len(t.partitions)); int(number) < count; number++ {
		id := kafka.TopicIDPartition{ID: kafka.TopicID(t.id), Partition: number}
		t.partitions = append(t.partitions, &partition{&t, number, s.model.historyOf(t.name, id)})
	}
	s.model.topics = append(s.model.topics, &t)
	return &t
}

// publish adds a topic to allTopics, or replaces the one with its name.
func (s *simulation) publish(t *topic) *topic {
	s.model.mu.Lock()
	s.model.topics = append(s.model.topics, t)
	s.model.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.IndexFunc(s.topics, func(other *topic) bool { return other.name == t.name }); at >= 0 {
		s.topics[at] = t
	} else {
		s.topics = append(s.topics, t)
	}
	return t
}

// tryCreateTopic creates a topic with settings KEY=VALUE, and does not publish it. A later value replaces an earlier one.
func (a *actor) tryCreateTopic(admin *kadm.Client, name string, partitions int32, replicas int16, settings []string) (
	*topic, error,
) {
	values := map[string]*string{}
	for _, setting := range append([]string{"message.timestamp.after.max.ms=86400000"}, settings...) { // clocks are stepped
		key, value, _ := strings.Cut(setting, "=")
		values[key] = &value
	}
	ctx, cancel := request()
	defer cancel()
	created, err := admin.CreateTopic(ctx, partitions, replicas, values, name)
	a.tracef("created %s with %d partitions, %d replicas and %v: %v", name, partitions, replicas, settings, err)
	if err != nil {
		return nil, err
	}
	padding := oneOf(a.plan.random("padding", name), 10, 60, 200)
	return a.withPartitions(topic{name: name, id: created.ID, padding: padding}, int(partitions)), nil
}

// createTopic creates a topic that other workloads leave alone. Call it while preparing.
func (a *actor) createTopic(name string, partitions int32, replicas int16, settings ...string) *topic {
	admin := a.admin(kgo.RequestTimeoutOverhead(10 * time.Second))
	defer admin.Close()
	t, err := a.tryCreateTopic(admin, name, partitions, replicas, settings)
	a.must("create topic "+name, err)
	return a.publish(t)
}

// createShared creates a topic for all workloads, with drawn settings.
func (a *actor) createShared(name string, partitions int32, replicas int16, settings ...string) {
	t := *a.createTopic(name, partitions, replicas, append(a.drawSettings(name), settings...)...)
	t.shared = true
	a.publish(&t)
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

func (s *simulation) sharedTopics() []*topic {
	return slices.DeleteFunc(s.allTopics(), func(t *topic) bool { return !t.shared })
}

func (s *simulation) sharedPartitions() (partitions []*partition) {
	for _, t := range s.sharedTopics() {
		partitions = append(partitions, t.partitions...)
	}
	return partitions
}

// variation draws the topic settings of one feature. Each draw has the same keys, and is valid together with any draw
// of another variation, so it also serves to change a topic.
type variation struct {
	name string
	draw func(*rand.Rand) []string
}

// vary registers a variation. Call it from begin.
func (a *actor) vary(draw func(*rand.Rand) []string) {
	a.model.variations = append(a.model.variations, variation{a.name, draw})
}

// drawSettings returns the settings of a new topic. Without features it keeps all records on its brokers.
func (s *simulation) drawSettings(name string) []string {
	settings := []string{"retention.ms=-1", "remote.storage.enable=false"}
	for _, v := range s.model.variations {
		settings = append(settings, v.draw(s.plan.random("settings", name, v.name))...)
	}
	return settings
}

func setting(key string, value any) string { return fmt.Sprint(key, "=", value) }
