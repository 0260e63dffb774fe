package reassign

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/cluster/balance"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
	"github.com/firnlog/firn/internal/kafka"
)

// Work is a reassignment plan that is ready to execute.
type Work struct {
	survey *Survey
	moves  []balance.Move
	dirs   map[replica]string // the target of each move between log directories
	// elect lists the partitions that get a preferred leader election once the moves have finished.
	elect []kafka.TopicPartition
	stuck []Failure
}

// Empty reports whether the plan contains no moves and no unmovable partitions, and no reassignment is in progress.
func (w *Work) Empty() bool { return len(w.moves)+len(w.dirs)+len(w.stuck)+len(w.survey.moving) == 0 }

// Spec holds the goal and constraints of a plan.
type Spec struct {
	balance.Goal
	// Roles returns a broker's role in the plan, which determines whether it may keep or receive replicas.
	Roles func(Broker) balance.Role
	// Partial skips partitions that cannot be moved, instead of failing.
	Partial bool
}

// Plan computes the moves for spec. The survey must have its sizes from Weigh.
func Plan(s *Survey, spec Spec) (*Work, error) {
	chosen := map[string]bool{}
	for _, topic := range spec.Topics {
		chosen[topic] = true
		if s.partition(kafka.TopicPartition{Topic: topic}) == nil {
			return nil, noTopic(topic)
		}
	}
	cluster := balance.Cluster{Partitions: s.Partitions}
	for _, b := range s.Registered {
		cluster.Brokers = append(cluster.Brokers, balance.Broker{ID: b.ID, Rack: b.Rack, Role: spec.Roles(b)})
	}
	plan := balance.Make(cluster, spec.Goal)
	work := &Work{survey: s, moves: plan.Moves}
	for _, stuck := range plan.Stuck {
		work.stuck = append(work.stuck, failure(stuck.Partition, s.why(stuck)))
	}
	if len(work.stuck) > 0 && !spec.Partial {
		return nil, fmt.Errorf("%s cannot be reassigned, so nothing was changed (--partial reassigns the others): %w",
			human.Count(len(work.stuck), "partition"), work.stuck[0].err)
	}
	for _, move := range work.moves {
		work.elect = append(work.elect, move.Partition)
	}
	for _, p := range s.Partitions { // an earlier command may have stopped before its elections
		if spec.Even && (len(chosen) == 0 || chosen[p.ID.Topic]) && len(p.Replicas) > 0 && p.Leader != p.Replicas[0] {
			work.elect = append(work.elect, p.ID)
		}
	}
	slices.SortFunc(work.elect, kafka.TopicPartition.Compare)
	work.elect = slices.Compact(work.elect)
	return work, nil
}

func noTopic(name string) error {
	if path.Ext(name) == ".json" {
		return fmt.Errorf("there is no topic %s: if that is a file, use --file %s", name, name)
	}
	return cli.BrokerError{Code: kerr.UnknownTopicOrPartition, Message: "there is no topic " + name}
}

// why returns an error that explains why a partition cannot be moved and how to fix that.
func (s *Survey) why(stuck balance.Stuck) error {
	if stuck.Offline {
		return fmt.Errorf("%s has no leader to copy it from: start broker %s, or delete the topic", stuck.Partition,
			cli.JoinIDs(convert[int32](s.partition(stuck.Partition).Replicas)))
	}
	return fmt.Errorf("%s needs %s, but only %d can host it: add a broker, or lower the replication factor with `firn "+
		"reassign execute %s --replicas N`", stuck.Partition, human.Count(stuck.Wanted, "broker"), stuck.Possible,
		stuck.Partition.Topic)
}

// fromFile builds a plan from the entries of a plan file. It validates every entry against the cluster, so that a bad
// one fails before anything is moved.
func fromFile(s *Survey, entries []fileEntry) (*Work, error) {
	work := &Work{survey: s, dirs: map[replica]string{}}
	for _, entry := range entries {
		id, target := entry.id(), entry.brokers()
		p := s.partition(id)
		switch {
		case s.partition(kafka.TopicPartition{Topic: id.Topic}) == nil:
			return nil, noTopic(id.Topic)
		case p == nil:
			return nil, fmt.Errorf("topic %s has no partition %d: see `firn topic describe`", id.Topic,
				id.Partition)
		}
		for i, broker := range target {
			err := s.checkTarget(p, broker)
			if err == nil && len(entry.LogDirs) > 0 && entry.LogDirs[i] != anyDirectory {
				err = work.wantDirectory(replica{id, broker}, entry.LogDirs[i])
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", id, err)
			}
		}
		work.elect = append(work.elect, id)
		if !slices.Equal(p.Replicas, target) {
			work.moves = append(work.moves, p.MoveTo(target))
		}
	}
	balance.Interleave(work.moves)
	return work, nil
}

// checkTarget returns an error if a broker is not a valid target for a replica of p. The broker must be registered.
// Unless it already holds a replica, it must also be up and not cordoned, and p must have a leader to copy from.
func (s *Survey) checkTarget(p *balance.Partition, id kafka.BrokerID) error {
	switch b := s.Broker(id); {
	case b == nil:
		return NoBroker(id)
	case slices.Contains(p.Replicas, id):
		return nil
	case b.Away:
		return fmt.Errorf("broker %d is down: start it, or choose another", id)
	case b.Cordoned:
		return fmt.Errorf("broker %d is being drained: choose another, or run `firn broker drain %d --undo`", id, id)
	case p.Leader == kafka.NoBroker:
		return errors.New("it has no leader to copy it from: start one of its brokers")
	}
	return nil
}

// NoBroker returns the error for a broker id that is not registered.
func NoBroker(id kafka.BrokerID) error {
	return fmt.Errorf("there is no broker %d: see `firn broker list`", id)
}

// wantDirectory validates a log directory and plans a move to it, unless the replica is already there.
func (w *Work) wantDirectory(at replica, dir string) error {
	known := slices.Sorted(maps.Keys(w.survey.disks.dirs[int32(at.broker)]))
	found := slices.IndexFunc(known, func(one string) bool { return path.Clean(one) == path.Clean(dir) })
	switch {
	case len(known) == 0:
		return fmt.Errorf(`broker %d did not report its log directories: start it, or use "any"`, at.broker)
	case found < 0:
		return fmt.Errorf(`broker %d has no log directory %q: use "any" or one of %q`, at.broker, dir, known)
	}
	if _, leaving := w.survey.disks.futures[at]; leaving || w.survey.disks.replicas[at].Dir != known[found] {
		w.dirs[at] = known[found]
	}
	return nil
}

// files returns the JSON of the plan and of its rollback.
func (w *Work) files() (there, back []byte) {
	forth, home := moves{}, map[replica]string{}
	for at := range w.dirs {
		p := w.survey.partition(at.partition)
		forth[p.ID] = p.MoveTo(p.Replicas)
		home[at] = w.survey.disks.replicas[at].Dir
	}
	for _, move := range w.moves {
		forth[move.Partition] = move
	}
	reversed := forth.sorted()
	for i := range reversed {
		reversed[i].To = reversed[i].From
	}
	return fileText(forth.sorted(), w.dirs), fileText(reversed, home)
}
