package rebalance

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cluster/balance/throttle"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/controller"
	"github.com/firnlog/firn/metastore/image"
)

// underWay returns the reassignments in a throttle.Note that are still in progress.
func underWay(img *image.Image, note throttle.Note) (moves []balance.Move) {
	for _, id := range note.Partitions() {
		if p, found := img.Partition(id); found && p.Moving() {
			moves = append(moves, balance.Move{Partition: id, From: p.Original(), To: p.Target()})
		}
	}
	return moves
}

// advance starts as many planned moves as the concurrency limit allows, and updates the throttle to cover these and the
// active moves. It also cancels the active moves that watch.inTheWay selects.
func (r *Rebalancer) advance(ctx context.Context, img *image.Image, cfg Config, active []balance.Move,
) error {
	r.waiting = slices.DeleteFunc(r.waiting, func(move balance.Move) bool { // drop started or outdated moves
		p, found := img.Partition(move.Partition)
		return !found || p.Moving() || !slices.Equal(p.Replicas, move.From)
	})
	next, _ := throttle.Next(active, r.waiting, throttle.DefaultAtOnce)
	spec := throttle.Spec{Owner: throttle.Controller, Rate: cfg.BytesPerSecond, Moves: slices.Concat(active, next)}
	if err := r.conclude(ctx, img, spec); err != nil {
		return err
	}
	var asked []command.Move
	for _, move := range next {
		asked = append(asked, command.Move{Partition: move.Partition, Replicas: move.To})
	}
	for _, move := range active {
		if r.watch.inTheWay(move, cfg, time.Now()) {
			asked = append(asked, command.Move{Partition: move.Partition})
		}
	}
	decision := controller.Placement{}.Move(r.options.Metadata.Image(), asked)
	for i, move := range next {
		if rejection := decision.Rejections[i]; rejection != nil {
			r.options.Logger.Warn("firn.rebalance failed to reassign a partition", "partition", move.Partition, "err", rejection)
			r.waiting[i].From = nil
		}
	}
	for _, cmd := range decision.Commands() {
		result, err := r.options.Metadata.Propose(ctx, cmd)
		if err != nil {
			return err
		}
		if changed, is := result.(command.PartitionsChanged); is {
			r.count(asked, decision.Moves, changed.Outdated)
		}
	}
	return nil
}

// count adds the started moves to the metrics, and logs the canceled moves. behindChanges maps each proposed partition
// change to its index in asked. outdated lists the changes that the metastore rejected, which are skipped.
func (r *Rebalancer) count(asked []command.Move, behindChanges, outdated []int) {
	for change, number := range behindChanges {
		switch {
		case slices.Contains(outdated, change):
		case asked[number].Replicas == nil:
			r.options.Logger.Info("firn.rebalance cancelled a reassignment because a broker stays down",
				"partition", asked[number].Partition)
		default:
			r.metrics.moves.Inc()
		}
	}
}

// conclude replaces the replication throttle with spec. Before that, it elects the preferred leader of each throttled
// partition that has finished moving.
func (r *Rebalancer) conclude(ctx context.Context, img *image.Image, spec throttle.Spec) error {
	now := throttle.Settings{Cluster: img.BrokerConfig(""), Topics: map[string]map[string]string{}}
	var arrived []kafka.TopicIDPartition
	for _, id := range throttle.Read(now.Cluster).Partitions() {
		if p, found := img.Partition(id); found {
			topic, _ := img.TopicInfo(id.Topic)
			now.Topics[id.Topic] = topic.Configs
			if !p.Moving() {
				arrived = append(arrived, kafka.TopicIDPartition{ID: topic.ID, Partition: id.Partition})
			}
		}
	}
	for _, move := range spec.Moves {
		topic, _ := img.TopicInfo(move.Partition.Topic)
		now.Topics[topic.Name] = topic.Configs
	}
	var commands []command.Command
	if changes := (controller.Placement{}).ElectPreferred(img, arrived); len(changes) > 0 {
		commands = append(commands, command.ChangePartitions{Changes: changes})
	}
	for _, edit := range throttle.Edits(now, spec) {
		commands = append(commands, alteration(edit))
	}
	for _, cmd := range commands {
		if _, err := r.options.Metadata.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

func alteration(edit throttle.Edit) command.AlterConfigs {
	cmd := command.AlterConfigs{Resource: command.ResourceTopic, Name: edit.Topic}
	if edit.Topic == "" {
		cmd.Resource = command.ResourceBroker
	}
	for _, name := range slices.Sorted(maps.Keys(edit.Values)) {
		cmd.Ops = append(cmd.Ops, command.ConfigOp{Name: name, Value: edit.Values[name]})
	}
	return cmd
}

// orphanTimeout is how long a CLI command's throttle.Note may stay unchanged, with no reassignment in progress, before
// the command is presumed dead. A live command updates the note or gives up within this time.
const orphanTimeout = time.Minute

// cleanUpOrphan removes the throttle left by a dead CLI command, once its throttle.Note has been unchanged for
// orphanTimeout with no reassignment in progress. active is the number of reassignments in progress.
func (r *Rebalancer) cleanUpOrphan(ctx context.Context, img *image.Image, active int) error {
	if text := img.BrokerConfig("")[settings.ReassignNote]; active > 0 || text != r.left {
		r.left, r.leftSince = text, time.Now()
	}
	if time.Since(r.leftSince) < orphanTimeout {
		return nil
	}
	r.options.Logger.Info("removed the throttle of an interrupted command whose reassignments have finished")
	return r.conclude(ctx, img, throttle.Spec{})
}
