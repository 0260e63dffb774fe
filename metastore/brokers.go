package metastore

import (
	"fmt"

	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// applyDecision applies a controller decision about brokers and their partitions (see package controller), after
// checking that it is not stale.
func (t *transition) applyDecision(cmd command.Command) (result any, rejection error) {
	switch cmd := cmd.(type) {
	case command.AdmitBroker:
		return t.admitBroker(cmd)
	case command.ChangeBroker:
		return nil, t.changeBroker(cmd)
	case command.SetSickness:
		return nil, t.setSickness(cmd)
	case command.ChangePartitions:
		return t.changePartitions(cmd.Changes), nil
	case command.UnregisterBroker:
		return nil, t.unregisterBroker(cmd)
	case command.SetFeatureLevel:
		return nil, t.setFeatureLevel(cmd)
	case command.WantReplicas:
		return nil, t.wantReplicas(cmd)
	case command.RaiseCeiling:
		return nil, t.raiseCeiling(cmd)
	}
	return nil, fmt.Errorf("command %s is not a controller decision", cmd.Type())
}

func (t *transition) admitBroker(cmd command.AdmitBroker) (any, error) {
	if cmd.ID < 0 {
		return nil, fmt.Errorf("%d is not a broker id: %w", cmd.ID, kafka.InvalidRequest)
	}
	replaced := int64(-1)
	if before, known := t.image.Broker(cmd.ID); known {
		replaced = before.Epoch
	}
	if replaced != cmd.Replaces {
		return nil, fmt.Errorf("broker %d was registered by another process in the meantime: %w",
			cmd.ID, kafka.DuplicateBrokerRegistration)
	}
	// cmd.Changes removes the broker from the ISRs and ELRs of partitions whose records it may have lost. Reject the
	// registration if the change for any replicated partition is stale, because a skipped change could not be detected
	// later.
	for i := range cmd.Changes {
		change := &cmd.Changes[i]
		if p, found := t.image.PartitionByID(change.Partition); found && len(p.Replicas) > 1 &&
			p.PartitionEpoch != change.PartitionEpoch {
			return nil, fmt.Errorf("a partition of broker %d has changed in the meantime: %w",
				cmd.ID, kafka.InvalidUpdateVersion)
		}
	}
	broker := &image.Broker{
		ID: cmd.ID, Epoch: int64(t.index), Incarnation: cmd.Incarnation, Rack: cmd.Rack,
		Listeners: imageEndpoints(cmd.Listeners), Directories: cmd.Directories, Features: imageFeatures(cmd.Features),
		Fenced: cmd.Fenced, Boot: cmd.Boot, Flush: image.Flush(cmd.Flush),
	}
	t.setBroker(broker)
	t.changePartitions(cmd.Changes)
	return command.BrokerRegistration{Epoch: broker.Epoch}, nil
}

func (t *transition) setBroker(broker *image.Broker) {
	t.image = t.image.WithBroker(broker)
	t.batch.Set(state.SpaceMetadata, brokerKey(broker.ID), encodeBroker(broker))
	t.delta.BrokersChanged = append(t.delta.BrokersChanged, broker.ID)
}

func (t *transition) changeBroker(cmd command.ChangeBroker) error {
	broker, known := t.image.Broker(cmd.ID)
	if !known || broker.Epoch != cmd.Epoch {
		return fmt.Errorf("broker %d has no registration with epoch %d: %w", cmd.ID, cmd.Epoch, kafka.StaleBrokerEpoch)
	}
	changed := *broker
	changed.Fenced, changed.Stopping = cmd.State.Fenced, cmd.State.Stopping
	t.setBroker(&changed)
	t.changePartitions(cmd.Changes)
	return nil
}

func (t *transition) setSickness(cmd command.SetSickness) error {
	broker, known := t.image.Broker(cmd.ID)
	if !known || broker.Epoch != cmd.Epoch {
		return fmt.Errorf("broker %d has no registration with epoch %d: %w", cmd.ID, cmd.Epoch, kafka.StaleBrokerEpoch)
	}
	changed := *broker
	changed.Sickness = image.Sickness(cmd.Sickness)
	t.setBroker(&changed)
	t.changePartitions(cmd.Changes)
	return nil
}

func (t *transition) unregisterBroker(cmd command.UnregisterBroker) error {
	broker, known := t.image.Broker(cmd.ID)
	if !known {
		return fmt.Errorf("broker %d is not registered: %w", cmd.ID, kafka.BrokerIDNotRegistered)
	}
	if !broker.Fenced {
		return fmt.Errorf("broker %d is running: stop it first: %w", cmd.ID, kafka.InvalidRequest)
	}
	t.noteUnregistered(cmd.ID)
	t.image = t.image.WithoutBroker(cmd.ID)
	t.batch.Delete(state.SpaceMetadata, brokerKey(cmd.ID))
	t.delta.BrokersChanged = append(t.delta.BrokersChanged, cmd.ID)
	return nil
}

// changePartitions applies the changes whose partition epoch is still current, and reports the others as outdated.
// Consecutive changes of one topic are applied to the image in a single update.
func (t *transition) changePartitions(changes []command.PartitionChange) command.PartitionsChanged {
	var result command.PartitionsChanged
	for first := 0; first < len(changes); {
		id := changes[first].Partition.ID
		end := first + 1
		for end < len(changes) && changes[end].Partition.ID == id {
			end++
		}
		for _, outdated := range t.changeTopic(id, changes[first:end]) {
			result.Outdated = append(result.Outdated, first+outdated)
		}
		first = end
	}
	result.Changed = len(changes) - len(result.Outdated)
	return result
}

// changeTopic applies the changes of one topic, and returns the indexes of the stale ones.
func (t *transition) changeTopic(id kafka.TopicID, changes []command.PartitionChange) (outdated []int) {
	changed := map[int32]*image.Partition{}
	for i := range changes {
		change, tp := &changes[i], changes[i].Partition
		before, found := changed[tp.Partition]
		if !found {
			before, found = t.image.PartitionByID(tp)
		}
		if !found || before.PartitionEpoch != change.PartitionEpoch {
			outdated = append(outdated, i)
			continue
		}
		next := *before
		controller.TakeEffect(&next, change, t.index)
		changed[tp.Partition] = &next
		t.storePartition(tp, &next)
	}
	if len(changed) > 0 {
		t.image = t.image.WithChanged(id, changed)
	}
	return outdated
}

func (t *transition) setFeatureLevel(cmd command.SetFeatureLevel) error {
	if cmd.Name == "" || cmd.Level < 0 {
		return fmt.Errorf("feature %q has no level %d: %w", cmd.Name, cmd.Level, kafka.InvalidRequest)
	}
	if current := t.image.FeatureLevel(cmd.Name); current >= feature.NoDowngrade && cmd.Level < current {
		// Ignore a stale command that would lower the feature level. Below NoDowngrade, old Raft entries replay as they ran.
		return nil
	}
	before, stored := t.image, t.image.Supports(feature.Inheritance)
	t.image = t.image.WithFeatureLevel(cmd.Name, cmd.Level)
	t.changePartitions(controller.AnnounceLevel(before, t.image))
	if !stored && t.image.Supports(feature.Inheritance) {
		t.inherit(command.Inherit{}) // stores the predecessors that were derived so far
	}
	key := append([]byte{keyFeature}, cmd.Name...)
	if cmd.Level == 0 {
		t.batch.Delete(state.SpaceMetadata, key)
	} else {
		t.batch.Set(state.SpaceMetadata, key, encodeNumber(int64(cmd.Level)))
	}
	if t.image.Supports(feature.LevelGuard) {
		t.batch.Set(state.SpaceMetadata, []byte(levelGuard), []byte{recordVersion2})
	}
	t.delta.FeaturesChanged = true
	return nil
}

// levelGuard is a key that exists from feature.LevelGuard on. It parses as broker settings of an unsupported version,
// which stops a single node of 0.7 or earlier. Such a node does not check the feature level, and would ignore the
// newer formats.
const levelGuard = string(keyBrokerConfig) + "\x00level"

func (l *loader) loadFeatures() error {
	return l.metadata.Scan([]byte{keyFeature}, func(key, value []byte) error {
		level, err := parseNumber("a feature level", value)
		if err == nil {
			l.image = l.image.WithFeatureLevel(string(key[1:]), int16(level))
		}
		return err
	})
}
