package schemas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/firnlog/firn/broker/registry"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

const (
	// maxMessageBytes is the max.message.bytes of _schemas. It fits the record for the largest request, including
	// inherited fields and JSON escaping.
	maxMessageBytes = 16 << 20
	// checkpointTimeout limits the wait for a metadata checkpoint in the bucket. It is shorter than requestTimeout, so
	// that the client's error names the cause.
	checkpointTimeout = 10 * time.Second
)

func (s *Service) createTopic(ctx context.Context) (err error) {
	img := s.options.Metadata.Image()
	topic := command.NewTopic{ID: kafka.NewUUID(), Name: settings.RegistryTopic, Configs: s.missingSettings(img, nil)}
	wanted := settings.AgreedOr(s.options.Layers(img), "offsets.topic.replication.factor", s.options.ReplicationFactor)
	if !img.Alone() {
		topic.ReplicationFactor = wanted
	}
	topic.Partitions, err = controller.Placement{}.Place(img, 0, 1, min(wanted, int16(len(img.AliveBrokers()))))
	if err != nil {
		return fmt.Errorf("failed to place %s: %w", topic.Name, err)
	}
	result, err := s.options.Metadata.Propose(ctx, command.CreateTopics{Topics: []command.NewTopic{topic}})
	if err == nil {
		err = result.([]command.TopicResult)[0].Err
	}
	if err != nil && !errors.Is(err, kafka.TopicAlreadyExists) {
		return fmt.Errorf("failed to create %s: %w", topic.Name, err)
	}
	return nil
}

// missingSettings returns the topic settings to add to current so that _schemas is managed by the registry and, if the
// cluster allows it, tiered.
func (s *Service) missingSettings(img *image.Image, current map[string]string) map[string]string {
	missing := map[string]string{}
	if !settings.IsRegistryManaged(current) {
		missing = map[string]string{
			settings.RegistryManaged: "true", "cleanup.policy": "compact", "unclean.leader.election.enable": "false",
			"max.message.bytes": strconv.Itoa(maxMessageBytes), "segment.bytes": strconv.Itoa(4 * maxMessageBytes),
		}
	} else if settings.IsTiered(current) {
		return missing
	}
	tiered, broker := settings.RegistryTiering(), s.options.Layers(img).Lookup
	if settings.CheckTopicChange(nil, tiered, broker) == nil &&
		settings.CheckSharedStore(current, tiered, broker, max(len(img.Brokers), len(img.Voters))) == nil {
		maps.Copy(missing, tiered)
	}
	return missing
}

// lastAssignedID returns the highest reserved schema id; new ids must be above it. After a link's forced promotion, it
// skips settings.RegistryIDGap ids, as a restore does, because copied records may use schemas that were not copied.
func lastAssignedID(topic *image.Topic, highestInLog int64) int64 {
	last := settings.RegistryID(topic.Configs, settings.RegistryLastID)
	if topic.Link != nil && topic.Link.Forced && !settings.IsRegistryManaged(topic.Configs) {
		return max(last, highestInLog+settings.RegistryIDGap)
	}
	return last
}

// ReserveLostIDs reserves the ids of schemas that a forced promotion of the link may have lost, so that they are not
// reused. It must be called before the link is deleted, which removes the record that the promotion was forced.
func (s *Service) ReserveLostIDs(ctx context.Context, link string) error {
	topic := s.topic()
	if topic == nil || topic.Link == nil || topic.Link.Name != link || topic.Linked() || !topic.Link.Forced ||
		settings.IsRegistryManaged(topic.Configs) || len(topic.Partitions) != 1 {
		return nil
	}
	state, err := s.current(ctx)
	if err != nil {
		return err
	}
	last := lastAssignedID(topic, int64(state.Stats().HighestID))
	if last <= settings.RegistryID(topic.Configs, settings.RegistryLastID) {
		return nil
	}
	return s.alter(ctx, map[string]string{settings.RegistryLastID: strconv.FormatInt(last, 10)})
}

// claim marks the topic as managed by the registry, and records the highest schema id in the metadata. If the topic is
// tiered, and a cluster restored from the last known metadata checkpoint could assign that id again, claim waits for a
// new checkpoint.
func (s *Service) claim(ctx context.Context, topic *image.Topic, highestID int64) error {
	changes := s.missingSettings(s.options.Metadata.Image(), topic.Configs)
	id := strconv.FormatInt(highestID, 10)
	if highestID > settings.RegistryID(topic.Configs, settings.RegistryLastID) {
		changes[settings.RegistryLastID] = id
	}
	if err := s.alter(ctx, changes); err != nil {
		return err
	}
	if !settings.IsRegistryManaged(topic.Configs) {
		s.options.Logger.Info("schema registry took over its topic; other writers are now rejected", "topic", topic.Name)
	}
	saved := settings.RegistryID(topic.Configs, settings.RegistryCheckpointedID)
	tiered := settings.IsTiered(topic.Configs) || settings.IsTiered(changes)
	if !tiered || highestID == 0 || saved > 0 && highestID <= saved+settings.RegistryIDGap {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, checkpointTimeout)
	defer cancel()
	if err := s.options.Checkpointed(waiting, topic.ID); err != nil {
		return registry.Errorf(registry.StoreError, "Failed to reserve the next %d schema ids with a checkpoint in the "+
			"object store: %v", settings.RegistryIDGap, err)
	}
	return s.alter(ctx, map[string]string{settings.RegistryCheckpointedID: id})
}

func (s *Service) alter(ctx context.Context, changes map[string]string) error {
	if len(changes) == 0 {
		return nil
	}
	cmd := command.AlterConfigs{Resource: command.ResourceTopic, Name: settings.RegistryTopic}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: name, Value: new(changes[name])})
	}
	if _, err := s.options.Metadata.Propose(ctx, cmd); err != nil {
		return fmt.Errorf("failed to update the metadata of %s: %w", cmd.Name, err)
	}
	return nil
}
