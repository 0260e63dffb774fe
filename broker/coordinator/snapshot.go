package coordinator

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/kafka"
)

// Led returns a partition's shard if this broker leads it in the given epoch and has loaded it. Unlike Find, it also
// returns a shard that is draining.
func (r *Runtime) Led(partition int32, epoch kafka.LeaderEpoch) (*Shard, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	shard, found := r.shards[partition]
	if !found || shard.epoch != epoch {
		return nil, fmt.Errorf("this broker is not the leader of %s-%d: %w", r.options.Topic, partition,
			kafka.NotCoordinator)
	}
	if err := shard.err(); err != nil && (shard.status.Load() != draining || !shard.loaded.Load()) {
		return nil, err
	}
	return shard, nil
}

// Snapshot is a view at one offset of its journal, including the records of open transactions.
type Snapshot struct {
	// The view's keys (without the journal's prefix) and values, alternating, each preceded by its uvarint length.
	Data  []byte
	End   int64
	Epoch kafka.LeaderEpoch // the leader epoch of the record before End
}

// Snapshot reads the whole view. The result is consistent, because it comes from a single scan of the store.
func (s *Shard) Snapshot() (Snapshot, error) {
	snapshot := Snapshot{Epoch: kafka.NoLeaderEpoch}
	err := s.view.store.Scan(s.view.prefix, func(key, value []byte) (err error) {
		key = key[len(s.view.prefix):]
		for _, field := range [][]byte{key, value} {
			snapshot.Data = append(binary.AppendUvarint(snapshot.Data, uint64(len(field))), field...)
		}
		if key[0] == appliedKind {
			snapshot.End, snapshot.Epoch, err = parseApplied(value)
		}
		return err
	})
	if err == nil && snapshot.End < 0 {
		err = errReload
	}
	return snapshot, err
}

// Replay builds the view of a journal from a snapshot and the batches after it, without a broker.
type Replay struct{ applier }

// NewReplay returns a Replay that starts from a snapshot, which may be empty. store must not have a view of the
// journal.
func NewReplay(store Store, partition int32, snapshot []byte) (*Replay, error) {
	v := newView(store, kafka.TopicID{}, partition)
	var changes []Change
	for len(snapshot) > 0 {
		var fields [2][]byte
		for i := range fields {
			length, n := binary.Uvarint(snapshot)
			if n <= 0 || length == 0 || length > uint64(len(snapshot)-n) {
				return nil, errors.New("the snapshot of the coordinator's state is truncated")
			}
			fields[i], snapshot = snapshot[n:n+int(length)], snapshot[n+int(length):]
		}
		changes = append(changes, Change{Key: v.key(fields[0][0], fields[0][1:]), Value: fields[1]})
	}
	for some := range slices.Chunk(changes, dropBatch) {
		if err := store.Write(some); err != nil {
			return nil, err
		}
	}
	_, err := v.open()
	return &Replay{applier{view: v}}, err
}

// Apply applies whole batches of the journal, in order.
func (r *Replay) Apply(batches []byte) error { return r.apply(batches) }

// Commit commits the open transaction of a producer, if it has one. Records of transactions that stay open are not
// visible in the view.
func (r *Replay) Commit(producerID int64) error {
	if !r.view.staged.of(producerID) {
		return nil
	}
	marker := record.NewEndMarker(producerID, 0, 0, record.EndMarker{Type: record.Commit})
	marker.SetBaseOffset(r.view.applied)
	return r.apply(marker)
}

// Scan visits the committed records whose keys begin with prefix, like Shard.Scan.
func (r *Replay) Scan(prefix []byte, visit func(key []byte, entry Entry) error) error {
	return r.view.scan(prefix, visit)
}
