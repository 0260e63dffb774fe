package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// InternalTopic holds the settings with which a coordinator's topic is created on first use.
type InternalTopic struct {
	Partitions        int32
	ReplicationFactor int16 // the target; a new topic gets at most one replica per live broker
	// The topic's min.insync.replicas, capped at the replication factor; 0 inherits the broker's setting.
	MinInsyncReplicas int16
	Configs           map[string]string
}

// checkNotInternal returns an error if name is an internal topic, because coordinators rely on the partition count and
// content of these topics. action completes the message "cannot be ...".
func checkNotInternal(name, action string) error {
	if !kafka.IsInternalTopic(name) {
		return nil
	}
	return fmt.Errorf("%s is an internal topic and cannot be %s; it is created automatically when first needed: %w",
		name, action, kafka.InvalidTopic)
}

// internalTopics tracks the internal topics that this broker is creating.
type internalTopics struct {
	mu     sync.Mutex               // guards the field below
	making map[string]chan struct{} // closed when the creation has succeeded or failed
}

// begin registers the caller as the creator of a topic and returns nil; the caller must then create the topic and call
// end. If a creation is already in progress, begin returns a channel that is closed when it finishes.
func (t *internalTopics) begin(name string) <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if done, ok := t.making[name]; ok {
		return done
	}
	if t.making == nil {
		t.making = map[string]chan struct{}{}
	}
	t.making[name] = make(chan struct{})
	return nil
}

func (t *internalTopics) end(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.making[name])
	delete(t.making, name)
}

// servedInternalTopic returns a coordinator's topic, unless it does not exist or this broker is still creating it. The
// second check is needed because a new topic appears in the metadata image before the coordinators are notified.
func (h *Handlers) servedInternalTopic(name string) (*image.Topic, bool) {
	h.internal.mu.Lock()
	defer h.internal.mu.Unlock()
	if h.internal.making[name] != nil {
		return nil, false
	}
	return h.options.Metadata.Image().Topic(name)
}

// ensureInternalTopic creates a coordinator's topic unless it exists. Concurrent callers all wait until this broker
// serves it.
func (h *Handlers) ensureInternalTopic(ctx context.Context, name string) (*image.Topic, error) {
	for {
		if topic, ok := h.servedInternalTopic(name); ok {
			return topic, nil
		}
		others := h.internal.begin(name)
		if others == nil {
			defer h.internal.end(name)
			return h.makeInternalTopic(ctx, name)
		}
		select {
		case <-others:
		case <-ctx.Done():
			return nil, fmt.Errorf("%s is being created: %w", name, kafka.CoordinatorNotAvailable)
		}
	}
}

// CreateOffsetsTopic creates __consumer_offsets unless it exists.
func (h *Handlers) CreateOffsetsTopic(ctx context.Context) error {
	_, err := h.ensureInternalTopic(ctx, kafka.GroupMetadataTopic)
	return err
}

func (h *Handlers) makeInternalTopic(ctx context.Context, name string) (*image.Topic, error) {
	img := h.options.Metadata.Image()
	if topic, ok := img.Topic(name); ok {
		return topic, nil // a concurrent request has just created it
	}
	topic, err := h.newInternalTopic(img, name)
	if err != nil {
		return nil, err
	}
	result, err := h.options.Metadata.Propose(ctx, command.CreateTopics{Topics: []command.NewTopic{topic}})
	if err != nil {
		return nil, commitError(err)
	}
	if err := result.([]command.TopicResult)[0].Err; err != nil && !errors.Is(err, kafka.TopicAlreadyExists) {
		return nil, err
	}
	created, ok := h.options.Metadata.Image().Topic(name)
	if !ok {
		return nil, fmt.Errorf("%s does not exist yet: %w", name, kafka.CoordinatorNotAvailable)
	}
	return created, nil
}

// remembersReplicas reports whether a topic created with too few brokers records its target replication factor, so that
// it gains replicas when more brokers join. It is false on a standalone node.
func remembersReplicas(img *image.Image) bool { return !img.Alone() }

func (h *Handlers) newInternalTopic(img *image.Image, name string) (command.NewTopic, error) {
	asked := h.internalTopic(img, name)
	replicas := min(asked.ReplicationFactor, int16(len(img.AliveBrokers())))
	wanted := replicas
	topic := command.NewTopic{Name: name, Internal: true, Configs: maps.Clone(asked.Configs)}
	if remembersReplicas(img) {
		wanted = asked.ReplicationFactor
		topic.ReplicationFactor = wanted
	}
	if asked.MinInsyncReplicas > 0 {
		topic.Configs["min.insync.replicas"] = fmt.Sprint(min(asked.MinInsyncReplicas, wanted))
	}
	if err := settings.CheckTopicChange(nil, topic.Configs, h.options.Layers(img).Lookup); err != nil {
		return topic, err
	}
	var err error
	topic.Partitions, err = h.options.Placement.Place(img, 0, asked.Partitions, replicas)
	topic.ID = kafka.NewUUID()
	return topic, err
}
