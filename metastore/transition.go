package metastore

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/state"
)

// transition applies one command to an image, and to a batch that already holds the changes of earlier commands. A
// command is fully validated before it changes anything, so a rejected one has no effect.
type transition struct {
	batch *state.Batch
	image *image.Image // the metadata, updated as the command is applied
	delta image.Delta
	index uint64
	fault error // a fatal error, such as a failed database read, that stops the state machine
}

// apply runs the command. A rejection is an error with a Kafka code, and may come with a result.
func (t *transition) apply(cmd command.Command) (result any, rejection error) {
	if err := t.checkState(cmd); err != nil {
		return nil, err
	}
	switch cmd := cmd.(type) {
	case command.InitCluster:
		return t.initCluster(cmd)
	case command.RegisterBroker:
		return t.registerBroker(cmd)
	case command.AllocateProducerIDs:
		return t.allocateProducerIDs(cmd)
	case command.CreateTopics:
		return t.createTopics(cmd), nil
	case command.DeleteTopic:
		return nil, t.deleteTopic(cmd)
	case command.CreatePartitions:
		return nil, t.createPartitions(cmd)
	case command.AlterConfigs:
		return nil, t.alterConfigs(cmd)
	case command.BumpLeaderEpochs:
		return t.bumpLeaderEpochs(cmd), nil
	case command.RestoreTopics:
		return t.restoreTopics(cmd), nil
	case command.SetNextProducerID:
		return t.setNextProducerID(cmd)
	case command.AlterVoters:
		return nil, t.alterVoters(cmd)
	case command.AlterACLs, command.AlterCredentials, command.AlterQuotas:
		return nil, t.applyAccess(cmd)
	case command.AdmitBroker, command.ChangeBroker, command.ChangePartitions, command.UnregisterBroker,
		command.SetFeatureLevel, command.WantReplicas, command.SetSickness, command.RaiseCeiling:
		return t.applyDecision(cmd)
	case command.Attach, command.Detach, command.FollowSource:
		return t.applyAttachment(cmd)
	case command.ChangeLink, command.FollowLink, command.RaiseLeaderEpochs:
		return t.applyLink(cmd)
	case command.CommitLastUpload, command.UndoDeletion, command.DropDeleted, command.SaveOffsets, command.Inherit,
		command.ForgetPredecessor, command.SaveOutcome:
		return nil, t.applyDeleted(cmd)
	case command.RecordLogStart:
		return nil, t.recordLogStart(cmd)
	case command.RequestDigests, command.ReportDigests:
		return nil, nil // these change no metadata; digestingMachine handles them
	default:
		return t.applyTier(cmd)
	}
}

// applyAccess runs a command about ACLs, credentials or quotas.
func (t *transition) applyAccess(cmd command.Command) (rejection error) {
	switch cmd := cmd.(type) {
	case command.AlterACLs:
		return t.alterACLs(cmd)
	case command.AlterCredentials:
		return t.alterCredentials(cmd)
	default:
		return t.alterQuotas(cmd.(command.AlterQuotas))
	}
}

// applyTier runs a tiered storage command.
func (t *transition) applyTier(cmd command.Command) (result any, rejection error) {
	switch cmd := cmd.(type) {
	case command.OpenTier:
		return t.openTier(cmd)
	case command.ReserveUploads:
		return t.reserveUploads(cmd)
	case command.RenewUpload:
		return t.renewUpload(cmd)
	case command.CommitSegment:
		return t.commitSegment(cmd)
	case command.AdvanceStart:
		return t.advanceVisibleStart(cmd)
	case command.EmptyTier:
		return t.emptyTier(cmd)
	case command.HideRecords, command.ExpireHidden, command.ShowRecords, command.DropRecords, command.ClampHidden,
		command.DelayCleaner:
		return t.applyHidden(cmd)
	case command.TierCleaned:
		return t.tierCleaned(cmd)
	case command.Seal:
		return t.seal(cmd)
	case command.ReplaceRange:
		return t.replaceRange(cmd)
	case command.PinSnapshot:
		return nil, t.pinSnapshot(cmd)
	case command.ExtendPin:
		return nil, t.extendPin(cmd)
	case command.Unpin:
		t.batch.Delete(state.SpaceTier, pinKey(cmd.ID))
		return nil, nil
	case command.CheckpointWritten:
		return nil, t.checkpointWritten(cmd)
	case command.TakeGeneration:
		return nil, t.takeGeneration(cmd)
	case command.LapseReservations:
		return t.lapseReservations(cmd)
	case command.Collected:
		t.collected(cmd)
		return nil, nil
	case command.TopicCollected:
		t.topicCollected(cmd)
		return nil, nil
	default:
		if cmd.Type().IsErasure() {
			return t.applyErasure(cmd)
		}
		t.fault = fmt.Errorf("command %s is not handled by the state machine", cmd.Type())
		return nil, t.fault
	}
}

// get reads a key of the tier space, including changes by earlier commands of the batch. It returns nil if the key is
// absent, and records a read error in t.fault.
func (t *transition) get(key []byte) []byte {
	value, err := t.batch.Get(state.SpaceTier, key)
	t.note(err)
	return value
}

// note records err in t.fault, unless that is already set.
func (t *transition) note(err error) {
	if err != nil && t.fault == nil {
		t.fault = err
	}
}

// observe records a command's elapsed time (see image.Image.ElapsedMs) and returns the highest seen so far, so that
// time never goes back after a leader change.
func (t *transition) observe(elapsedMs int64) int64 {
	if elapsedMs <= t.image.ElapsedMs {
		return t.image.ElapsedMs
	}
	t.image = t.image.With(func(next *image.Image) { next.ElapsedMs = elapsedMs })
	t.batch.Set(state.SpaceMetadata, []byte{keyElapsed}, encodeNumber(elapsedMs))
	return elapsedMs
}

func (t *transition) initCluster(cmd command.InitCluster) (any, error) {
	if cmd.ClusterID.IsZero() {
		return nil, fmt.Errorf("a cluster id must not be zero: %w", kafka.InvalidRequest)
	}
	if t.image.ClusterID.IsZero() {
		t.image = t.image.With(func(next *image.Image) { next.ClusterID = cmd.ClusterID })
		t.batch.Set(state.SpaceMetadata, []byte{keyCluster}, cmd.ClusterID[:])
	}
	return t.image.ClusterID, nil
}

func (t *transition) registerBroker(cmd command.RegisterBroker) (any, error) {
	if cmd.ID < 0 {
		return nil, fmt.Errorf("%d is not a broker id: %w", cmd.ID, kafka.InvalidRequest)
	}
	broker := &image.Broker{
		ID:          cmd.ID,
		Epoch:       int64(t.index),
		Incarnation: cmd.Incarnation,
		Rack:        cmd.Rack,
		Listeners:   imageEndpoints(cmd.Listeners),
		Directories: cmd.Directories,
	}
	t.image = t.image.WithBroker(broker)
	t.batch.Set(state.SpaceMetadata, brokerKey(cmd.ID), encodeBroker(broker))
	t.delta.BrokersChanged = append(t.delta.BrokersChanged, cmd.ID)
	t.settleDirectories(broker)
	return command.BrokerRegistration{Epoch: broker.Epoch}, nil
}

func (t *transition) allocateProducerIDs(cmd command.AllocateProducerIDs) (any, error) {
	if cmd.Count < 1 || cmd.Count > command.MaxProducerIDBlock {
		return nil, fmt.Errorf("cannot allocate a block of %d producer ids: %w", cmd.Count, kafka.InvalidRequest)
	}
	block := command.ProducerIDBlock{First: t.image.NextProducerID, End: t.image.NextProducerID + int64(cmd.Count)}
	t.image = t.image.With(func(next *image.Image) { next.NextProducerID = block.End })
	t.batch.Set(state.SpaceMetadata, []byte{keyNextProducer}, encodeNumber(block.End))
	return block, nil
}

func (t *transition) setNextProducerID(cmd command.SetNextProducerID) (any, error) {
	if cmd.AtLeast < 0 {
		return nil, fmt.Errorf("%d is not a producer id: %w", cmd.AtLeast, kafka.InvalidRequest)
	}
	if cmd.AtLeast > t.image.NextProducerID {
		t.image = t.image.With(func(next *image.Image) { next.NextProducerID = cmd.AtLeast })
		t.batch.Set(state.SpaceMetadata, []byte{keyNextProducer}, encodeNumber(cmd.AtLeast))
	}
	return t.image.NextProducerID, nil
}
