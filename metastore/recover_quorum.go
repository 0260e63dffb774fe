package metastore

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/firnlog/firn/internal/breakage"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/metastore/peer"
	"github.com/firnlog/firn/metastore/state"
)

// Position is the end of a metadata log. Positions are ordered by term and then by index. As in an election, the log
// with the higher position has every entry that the other knows to be committed.
type Position struct{ Term, Index uint64 }

// Compare returns a positive number if p is ahead of other, a negative one if it is behind, and otherwise 0.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Term, other.Term), cmp.Compare(p.Index, other.Index))
}

// String formats p as TERM:INDEX, the form that ParsePosition accepts.
func (p Position) String() string { return fmt.Sprintf("%d:%d", p.Term, p.Index) }

// ParsePosition reads TERM:INDEX.
func ParsePosition(text string) (Position, error) {
	term, index, _ := strings.Cut(text, ":")
	var p Position
	var termErr, indexErr error
	p.Term, termErr = strconv.ParseUint(term, 10, 64)
	p.Index, indexErr = strconv.ParseUint(index, 10, 64)
	if termErr != nil || indexErr != nil {
		return Position{}, fmt.Errorf("%q is not a position in the form TERM:INDEX", text)
	}
	return p, nil
}

// A recovery skips ahead by these amounts, so that it reuses no index, term or epoch that the lost nodes may have
// issued beyond the surviving log.
const (
	// indexJump is added to the log index, and therefore to new broker epochs, which are log indexes. It far exceeds the
	// number of commands in a year. The jump also forces every other node to install a snapshot, since none of its entries
	// can match the new log.
	indexJump = 1 << 32
	// termJump is added to the raft term. It far exceeds the number of elections that this node can have missed.
	termJump = 1 << 16
	// versionJump is added to partition epochs and manifest versions. Leader epochs advance by epochs.Margin instead.
	versionJump = 1000
)

// recoveringKey is set in raft's stable store while a quorum recovery writes its changes. As long as it is set, the
// store can only be opened for another recovery.
const recoveringKey = "firn.recovering"

// errRecovering means that a recovery was interrupted.
var errRecovering = errors.New("cluster recovery was interrupted: run `firn cluster recover --execute` again")

// Recovery makes a stopped node the only voter of a cluster that has permanently lost the majority of its voters. Every
// entry in the node's log counts as committed. The recovery's changes are not written until Commit.
type Recovery struct {
	// Note is opaque data of the caller. Commit keeps it on disk while it runs, so that OpenRecovery can load it again
	// after an interruption.
	Note []byte
	// StoredLevel is the feature level at the end of the metadata log, before any upgrade.
	StoredLevel int16

	store         *Store
	end           Position // the end of the metadata log
	configuration raft.Configuration
	unfinished    bool // an earlier recovery was cut short

	batch *state.Batch // this and the following fields hold the changes that Commit writes
	image *image.Image
	index uint64 // the log index of the next change
}

// OpenRecovery opens the metadata of a stopped node.
func OpenRecovery(options Options) (*Recovery, error) {
	options.recovering = true
	s, err := Open(options)
	if err != nil {
		return nil, err
	}
	r := &Recovery{store: s, batch: options.State.NewReadWriteBatch()}
	if err := r.read(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	r.index, r.StoredLevel = max(r.end.Index, r.image.Index)+indexJump, r.image.FeatureLevel(command.Feature)
	return r, nil
}

// Close discards uncommitted changes and closes the store.
func (r *Recovery) Close() error {
	r.batch.Close()
	return r.store.Close()
}

// read replays the log to its end.
func (r *Recovery) read() error {
	s := r.store
	mark, err := s.stable.Get([]byte(recoveringKey))
	if err != nil {
		return err
	}
	if r.unfinished = len(mark) > 0; r.unfinished {
		r.Note = mark[1:]
	}
	if s.isEmpty() {
		return fmt.Errorf("%s has no metadata", s.options.Dir)
	}
	if err := r.readSnapshot(); err != nil {
		return err
	}
	r.image = s.machine.image
	first, last := s.logRange()
	for index := max(first, r.end.Index+1); index <= last; index++ { // the log may have a gap below the snapshot's end
		var entry raft.Log
		if err := s.log.GetLog(index, &entry); err != nil {
			return err
		}
		if err := r.replay(&entry); err != nil {
			return fmt.Errorf("read entry %d of the metadata log: %w", index, err)
		}
	}
	return nil
}

// readSnapshot reads the position and raft configuration of the newest snapshot, and restores the snapshot if the state
// database is older.
func (r *Recovery) readSnapshot() error {
	s := r.store
	snapshots, err := s.snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	newest := snapshots[0]
	r.end, r.configuration = Position{Term: newest.Term, Index: newest.Index}, newest.Configuration
	if !s.restoreAtStart {
		return nil
	}
	_, source, err := s.snapshots.Open(newest.ID)
	if err != nil {
		return err
	}
	s.machine.emit = func(update) {} // a recovery has no watchers
	return errors.Join(s.machine.Restore(io.NopCloser(source)), source.Close())
}

func (r *Recovery) replay(entry *raft.Log) error {
	if entry.Index > r.end.Index {
		r.end = Position{Term: entry.Term, Index: entry.Index}
	}
	switch {
	case entry.Type == raft.LogConfiguration:
		r.configuration = raft.DecodeConfiguration(entry.Data)
	case entry.Type == raft.LogCommand && entry.Index > r.image.Index:
		step, _, err := applyEntry(r.batch, r.image, entry)
		if err != nil {
			return err
		}
		r.image = step.image
	}
	return nil
}

// End returns the end of the metadata log.
func (r *Recovery) End() Position { return r.end }

// Image returns the metadata at the end of the log, with the recovery's changes so far.
func (r *Recovery) Image() *image.Image { return r.image }

// State returns the node's state database.
func (r *Recovery) State() *state.DB { return r.store.options.State }

// Unfinished reports whether an earlier recovery was interrupted. The node cannot start until one has completed.
func (r *Recovery) Unfinished() bool { return r.unfinished }

// change applies one state change without a log entry. Other nodes receive it by snapshot.
func (r *Recovery) change(make func(t *transition) error) error {
	step := &transition{batch: r.batch, image: r.image, index: r.index}
	if err := errors.Join(make(step), step.fault); err != nil {
		return err
	}
	r.image = step.image.With(func(next *image.Image) { next.Index = r.index })
	r.index++
	return nil
}

// Apply runs a command as the state machine would.
func (r *Recovery) Apply(cmd command.Command) error {
	if err := command.CheckLevel(cmd, r.image.FeatureLevel(command.Feature)); err != nil {
		return err
	}
	return r.change(func(t *transition) error {
		_, err := t.apply(cmd)
		return err
	})
}

// Prepare is like Apply, but is for the commands that upgrade the metadata. They leave the image's index unchanged,
// which must still say how far this node had come.
func (r *Recovery) Prepare(cmd command.Command) error {
	index := r.image.Index
	err := r.Apply(cmd)
	r.image = r.image.With(func(next *image.Image) { next.Index = index })
	return err
}

// Commit makes this node the only voter, reachable at address. The metadata keeps its configured voters, so new nodes
// with their ids become voters. If Commit is interrupted, the recovery must be repeated before the node can start.
func (r *Recovery) Commit(address string) error {
	own := command.Voter{ID: r.store.options.NodeID, Address: address}
	for _, make := range []func(*transition) error{
		func(t *transition) error { return t.alterVoters(command.AlterVoters{Add: []command.Voter{own}}) },
		func(t *transition) error {
			_, err := t.setNextProducerID(command.SetNextProducerID{AtLeast: t.image.NextProducerID + image.ProducerIDMargin})
			return err
		},
		(*transition).jumpEpochs,
		(*transition).jumpDeletedEpochs,
		(*transition).jumpSchemaIDs,
		(*transition).fenceAll,
	} {
		if err := r.change(make); err != nil {
			return err
		}
	}
	r.batch.Set(state.SpaceApplied, nil, encodeNumber(int64(r.image.Index)))
	stable := r.store.stable
	for _, step := range []func() error{
		func() error { return stable.Set([]byte(recoveringKey), append([]byte{1}, r.Note...)) },
		func() error { return r.batch.Commit(state.Synced) },
		r.begin,
		func() error { return stable.Set([]byte(foundingKey), nil) },
		func() error { return stable.Set([]byte(recoveringKey), nil) },
	} {
		if err := step(); err != nil {
			return fmt.Errorf("%w: %w", errRecovering, err)
		}
	}
	return nil
}

// begin replaces the raft log with a snapshot of the recovered state, in a new term and with this node as the only
// voter.
func (r *Recovery) begin() error {
	s := r.store
	known, err := s.stable.GetUint64([]byte(currentTermKey))
	if err != nil {
		return err
	}
	term := max(known, r.end.Term) + termJump
	configuration := raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: serverID(s.options.NodeID), Address: peer.DirectoryAddress(s.Directory()),
	}}}
	sink, err := s.snapshots.Create(raft.SnapshotVersionMax, r.image.Index, term, configuration, 1, nil)
	if err != nil {
		return err
	}
	frozen := &frozen{db: s.options.State, snapshot: s.options.State.Snapshot()}
	defer frozen.Release()
	if err := frozen.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	if err := s.stable.SetUint64([]byte(currentTermKey), term); err != nil {
		return err
	}
	first, last := s.logRange()
	if last == 0 {
		return nil
	}
	return s.log.DeleteRange(first, last)
}

// fenceAll fences all brokers, so that clients see only those that register again.
func (t *transition) fenceAll() error {
	for _, broker := range t.image.Brokers {
		fenced := *broker
		fenced.Fenced = true
		t.setBroker(&fenced)
	}
	return nil
}

// jumpSchemaIDs skips the schema ids that the lost nodes may have assigned since their last checkpoint.
func (t *transition) jumpSchemaIDs() error {
	if topic, found := t.image.SchemasTopic(kafka.UUID{}); found && !breakage.RecoveryKeepsOutdated {
		t.setTopic(topic.WithConfigs(settings.SkipRegistryIDs(topic.Configs)))
	}
	return nil
}

// jumpEpochs advances the leader and partition epochs of all partitions past any that may have been used.
func (t *transition) jumpEpochs() error {
	for _, topic := range slices.Collect(t.image.Topics()) {
		next := topic.WithPartitions(func(partitions []*image.Partition) []*image.Partition {
			for i := range partitions {
				p := image.Change(partitions, i)
				p.Epoch += epochs.Margin
				p.PartitionEpoch += versionJump
			}
			return partitions
		})
		for i := range next.Partitions {
			t.setPartition(next, i)
		}
		t.image = t.image.WithTopic(next)
	}
	return nil
}
