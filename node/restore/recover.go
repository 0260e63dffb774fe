package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node"
	"github.com/firnlog/firn/node/base"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/node/lifecycle"
	"github.com/firnlog/firn/tiering/owner"
	plan "github.com/firnlog/firn/tiering/restore"
)

// RecoverOptions say how Recover goes about it.
type RecoverOptions struct {
	// Execute makes the node the only voter; without it nothing is changed.
	Execute bool
	// Lost are the nodes that are lost for good, with their disks. Most of the voters must be among them. Partitions that
	// were on lost nodes only go on elsewhere.
	Lost []kafka.BrokerID
	// Others are the positions of the logs of other nodes that are left, as RecoverReport has them. If one of them is
	// further, the node is refused.
	Others []string
	// Directories are the data or metadata directories of other stopped nodes, whose logs are compared with this node's.
	// Running controllers are asked for theirs.
	Directories []string
}

// RecoverReport is how a stopped node stands that may become the beginning of a new quorum.
type RecoverReport struct {
	Executed bool         `json:"executed"`
	Node     int32        `json:"node"`
	Cluster  string       `json:"cluster_id"`
	Position string       `json:"position"` // of the end of its metadata log, TERM:INDEX
	Voters   []VoterState `json:"voters"`
	// Refused says why the node must not be recovered; "" if it may.
	Refused string `json:"refused"`
	// Found are the partitions of which the bucket has other segments than the metadata log says.
	Found []FoundHistory `json:"found"`
	// Moved are the partitions that were on lost nodes only.
	Moved []MovedPartition `json:"moved"`
	// Behind are the partitions whose replicas in sync were all on lost nodes.
	Behind []BehindPartition `json:"behind"`
	// Logs are the metadata logs of the other nodes that are not lost.
	Logs []MetadataLog `json:"logs"`
	// Longest is the node with the longest log among this one and the Logs that are known. If they are equal it is Node.
	Longest int32 `json:"longest"`
	// Warnings name the topics that the recovery deletes, or for which it enables tiered storage again.
	Warnings []string `json:"warnings,omitempty"`
}

// BehindPartition is a partition that goes on with the longest log of some brokers, and with what the bucket has if it
// is tiered. Records that were acknowledged may be missing there.
type BehindPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Brokers   []int32 `json:"brokers"`
	Tiered    bool    `json:"tiered"`
}

// VoterState is a node that votes by the log of the stopped one.
type VoterState struct {
	Node    int32  `json:"node"`
	Address string `json:"address"` // "" if it is not known
	Alive   bool   `json:"alive"`
	Reason  string `json:"reason"` // why it does not count as alive
}

// MovedPartition is a partition that goes on at a broker that had no copy of it: with what the bucket has or, if it is
// not tiered, empty.
type MovedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Broker    int32  `json:"broker"`
	Tiered    bool   `json:"tiered"`
}

// FoundHistory is a partition whose part in the bucket ends elsewhere than the metadata log says, or is made of other
// segments.
type FoundHistory struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"end_offset_before"`
	End       int64  `json:"end_offset"`
}

// Recover makes a stopped node the only voter of a cluster that has lost the majority of its voters for good. It must
// be the node whose metadata log goes furthest of all that are left. What the cluster has copied to the bucket after
// the end of that log is found there.
func Recover(ctx context.Context, cfg config.Config, deps node.Dependencies, options RecoverOptions) (
	report *RecoverReport, err error,
) {
	others := make([]metastore.Position, len(options.Others))
	for i, text := range options.Others {
		if others[i], err = metastore.ParsePosition(text); err != nil {
			return nil, err
		}
	}
	if slices.Contains(options.Lost, cfg.NodeID) {
		return nil, fmt.Errorf("node %d is this node: specify the nodes that are lost", cfg.NodeID)
	}
	files := node.BaseOptions(cfg, deps)
	files.Registerer = prometheus.NewRegistry() // the metrics of this work are shown nowhere
	parts := lifecycle.New(files.Logger)
	defer func() { err = errors.Join(err, parts.Stop(context.WithoutCancel(ctx))) }()
	left, err := base.OpenRecovery(parts, files)
	if err != nil {
		return nil, err
	}
	report = &RecoverReport{
		Node: int32(cfg.NodeID), Cluster: left.Image().ClusterID.String(), Position: left.End().String(),
		Voters: []VoterState{}, Found: []FoundHistory{}, Moved: []MovedPartition{}, Behind: []BehindPartition{},
	}
	alive := report.judgeVoters(left, left.Voters(ctx), options)
	logs, err := otherLogs(ctx, left, files, options)
	if err != nil {
		return nil, err
	}
	refusal := errors.Join(alive, report.judgeLogs(left.End(), logs), judgeOthers(left.End(), others))
	if refusal != nil {
		report.Refused = refusal.Error()
		if options.Execute {
			return report, refusal
		}
		return report, nil
	}
	address, err := controllerAddress(cfg)
	if err != nil {
		return report, err
	}
	found, err := findHistory(ctx, parts, left, cfg, deps, options.Lost)
	if err == nil {
		err = report.takeTopics(left, options.Lost, found)
	}
	if err == nil {
		err = report.lose(left, options.Lost, found.Added)
	}
	if err == nil {
		err = errors.Join(recoverErasures(left, found), left.PauseLinks(found.Links, found.LinkStates),
			left.RaiseProducerIDs(found.NextProducerID), left.SetBrokerConfigs(found.BrokerConfigs))
	}
	if err != nil || !options.Execute {
		return report, err
	}
	if err := left.Commit(address); err != nil {
		return report, err
	}
	report.Executed = true
	return report, nil
}

// lose takes out what is lost for good, and adds topics of which only lost nodes knew.
func (r *RecoverReport) lose(left *metastore.Recovery, lost []kafka.BrokerID, added []plan.Topic) error {
	for _, partition := range left.Behind(lost) {
		behind := BehindPartition{Topic: partition.Topic, Partition: partition.Partition, Tiered: partition.Tiered}
		for _, id := range partition.Brokers {
			behind.Brokers = append(behind.Brokers, int32(id))
		}
		r.Behind = append(r.Behind, behind)
	}
	var restored []metastore.MovedPartition
	for i := range added {
		placed, err := left.AddTopic(foundTopic(&added[i]), lost)
		if err != nil {
			return err
		}
		restored = append(restored, placed...)
	}
	moved, err := left.Lose(lost)
	r.addMoved(append(moved, restored...))
	return err
}

func (r *RecoverReport) addMoved(moved []metastore.MovedPartition) {
	for _, partition := range moved {
		r.Moved = append(r.Moved, MovedPartition{
			Topic: partition.Topic, Partition: partition.Partition, Broker: int32(partition.Broker), Tiered: partition.Tiered,
		})
	}
}

// judgeVoters refuses where the cluster can go on by itself.
func (r *RecoverReport) judgeVoters(
	left *metastore.Recovery, voters []metastore.VoterState, options RecoverOptions,
) error {
	alive, there := 0, 0
	var trouble error
	for _, voter := range voters {
		if isLost := slices.Contains(options.Lost, voter.ID); !isLost {
			there++
		} else if voter.Err == nil {
			trouble = fmt.Errorf("node %d is not lost: it is responding", voter.ID)
		}
		state := VoterState{Node: int32(voter.ID), Address: voter.Address, Alive: voter.Err == nil && !voter.Own}
		switch {
		case voter.Own:
			state.Reason = "it is this node, which is stopped"
			alive++ // as soon as it is started
		case voter.Err != nil:
			state.Reason = voter.Err.Error()
		default:
			alive++
		}
		if trouble == nil && voter.Leader != kafka.NoBroker {
			trouble = fmt.Errorf("node %d reports that node %d is the controller: start this node, and it will rejoin", voter.ID,
				voter.Leader)
		}
		r.Voters = append(r.Voters, state)
	}
	switch {
	case left.Unfinished():
		return nil // it cannot start as it is, and was allowed to begin
	case len(voters) == 1 && voters[0].Own:
		return errors.New("this node is the only voter: start it, and the cluster will continue")
	case trouble != nil:
		return trouble
	case alive > len(voters)/2:
		return fmt.Errorf("%d of the %d voters are available, including this node: start it, and the quorum will form",
			alive, len(voters))
	case options.Execute && there > len(voters)/2:
		return fmt.Errorf("%d of the %d voters are not among the lost nodes: start them, and the quorum will form",
			there, len(voters))
	}
	return nil
}

func judgeOthers(own metastore.Position, others []metastore.Position) error {
	if len(others) == 0 {
		return nil
	}
	if furthest := slices.MaxFunc(others, metastore.Position.Compare); furthest.Compare(own) > 0 {
		return fmt.Errorf("another node's log ends at %s, and this node's at %s: recover that node", furthest, own)
	}
	return nil
}

// controllerAddress is where other nodes reach this one, which is to lead them.
func controllerAddress(cfg config.Config) (string, error) {
	listener, voters := cfg.Quorum.Listener, cfg.Quorum.Voters
	named := len(voters) == 0 || slices.ContainsFunc(voters, func(v config.Voter) bool { return v.ID == cfg.NodeID })
	if !cfg.Quorum.Roles.Controller || listener == nil || listener.Advertised == nil || !named {
		return "", fmt.Errorf("other nodes could not reach this node as their controller: give it "+
			"process.roles=broker,controller, a listener named in controller.listener.names, and %d@HOST:PORT in "+
			"controller.quorum.voters on it and on all other nodes", cfg.NodeID)
	}
	return listener.Advertised.String(), nil
}

// findHistory reads what the bucket has, and raises the feature level to match it.
func findHistory(
	ctx context.Context, parts *lifecycle.Parts, left *metastore.Recovery, cfg config.Config, deps node.Dependencies,
	lost []kafka.BrokerID,
) (*plan.Continued, error) {
	if !cfg.Tier.Enabled {
		inheritCheckpoints(ctx, parts, left, cfg, deps)
		return &plan.Continued{}, nil
	}
	bucket, err := node.OpenBucket(ctx, parts, cfg, deps)
	if err != nil {
		return nil, err
	}
	missed, err := owner.Inherit(ctx, bucket, left)
	if err != nil {
		return nil, err
	}
	found, err := plan.Continue(ctx, bucket, left, lost)
	if err != nil {
		return nil, fmt.Errorf("list the remote segments in the bucket: %w", err)
	}
	if err := left.Inherit(missed); err != nil { // afterwards, because a change moves the index that Continue compares
		return nil, err
	}
	return found, recoverLevel(left, found, knownLevel(node.BaseOptions(cfg, deps).Features))
}

// takeTopics updates the known and the deleted topics from the bucket.
func (r *RecoverReport) takeTopics(left *metastore.Recovery, lost []kafka.BrokerID, found *plan.Continued) error {
	topics := found.Known
	r.Warnings = found.Warnings
	for i := range topics {
		topic := foundTopic(&topics[i])
		placed, err := left.UpdateTopic(topic, lost)
		if err == nil {
			err = left.RaiseEpochs(topic)
		}
		if err != nil {
			return err
		}
		r.addMoved(placed)
		for j := range topics[i].Partitions {
			if err := r.takeHistory(left, &topics[i], int32(j)); err != nil {
				return fmt.Errorf("partition %d of topic %s: %w", j, topics[i].Name, err)
			}
		}
	}
	return recoverDeleted(left, found, lost)
}

// recoverLevel comes before all that is taken from the bucket. At a lower level, hidden records would be visible again.
func recoverLevel(left *metastore.Recovery, found *plan.Continued, known int16) error {
	switch level := levelOf(found.FeatureLevel, slices.Concat(found.Known, found.Added)); {
	case level <= left.Image().FeatureLevel(command.Feature):
		return nil
	case level > known:
		return fmt.Errorf("the cluster has reached feature level %d, but this release offers only level %d: recover it "+
			"with a newer release", level, known)
	default:
		return left.RaiseLevel(level)
	}
}

func (r *RecoverReport) takeHistory(left *metastore.Recovery, topic *plan.Topic, partition int32) error {
	found, tp := &topic.Partitions[partition], kafka.TopicIDPartition{ID: topic.ID, Partition: partition}
	if !found.Tiered {
		return nil
	}
	tier, items, err := left.Items(tp)
	if err != nil {
		return err
	}
	before := int64(-1)
	if tier != nil {
		sameStart := tier.Start == found.Start && tier.Undo.Shifted(-left.Image().ElapsedMs) == found.LocalUndo
		if before = tier.End; sameStart && slices.Equal(items, found.Items) {
			return nil
		}
	}
	r.Found = append(r.Found, FoundHistory{Topic: topic.Name, Partition: partition, Before: before, End: found.End})
	history := restoredHistory(found)
	history.Undo = command.Undo(found.LocalUndo)
	return left.SetHistory(tp, history, found.EndEpoch)
}

func foundTopic(found *plan.Topic) command.RestoredTopic {
	topic := command.RestoredTopic{
		ID: found.ID, Name: found.Name, Configs: found.Configs, Origins: found.Origins,
		ReplicationFactor: wantedReplicas(found),
	}
	for i := range found.Partitions {
		topic.Partitions = append(topic.Partitions, restoredHistory(&found.Partitions[i]))
	}
	return topic
}

func restoredHistory(found *plan.Partition) command.RestoredPartition {
	return command.RestoredPartition{
		LeaderEpoch: found.LeaderEpoch, Tiered: found.Tiered, Start: found.Start, End: found.End, Version: found.Version,
		Bytes: found.Bytes, Segments: found.Segments, Items: found.Items, Undo: command.Undo(found.Undo),
	}
}
