package metastore

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/state"
)

// tierScan calls visit for each entry in the state database's tier space whose key starts with prefix.
type tierScan func(prefix []byte, visit func(key, value []byte) error) error

func scanOf(batch *state.Batch) tierScan {
	return func(prefix []byte, visit func(key, value []byte) error) error {
		return batch.Scan(state.SpaceTier, state.Prefix(prefix), visit)
	}
}

func generationKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyGeneration}, number)
}

func (scan tierScan) generations() (all []command.Generation, err error) {
	err = scan([]byte{keyGeneration}, func(key, value []byte) error {
		if len(key) != 1+8 || len(value) != len(kafka.UUID{}) {
			return fmt.Errorf("the record %x is corrupt", key)
		}
		all = append(all, command.Generation{Number: binary.BigEndian.Uint64(key[1:]), Token: kafka.UUID(value)})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the generations: %w", err)
	}
	return all, nil
}

func (t *transition) takeGeneration(cmd command.TakeGeneration) error {
	known, err := scanOf(t.batch).generations()
	t.note(err)
	if cmd.Token.IsZero() || len(known) > 0 && cmd.Number <= known[len(known)-1].Number {
		return fmt.Errorf("generation %d has no token or was already taken: %w", cmd.Number, kafka.InvalidRequest)
	}
	for ; len(known) >= command.KeptGenerations; known = known[1:] {
		t.batch.Delete(state.SpaceTier, generationKey(known[0].Number))
	}
	t.batch.Set(state.SpaceTier, generationKey(cmd.Number), cmd.Token[:])
	return nil
}

// BucketRecord returns the checkpoints, generations and predecessor clusters that the metadata records. They are
// compared with the bucket's contents to check that this cluster still owns the bucket.
func (s *Store) BucketRecord() (command.BucketRecord, error) {
	return tierScan(s.scanTier).bucketRecord()
}

// BucketRecord is like Store.BucketRecord, for the metadata that is being recovered.
func (r *Recovery) BucketRecord() (command.BucketRecord, error) {
	return scanOf(r.batch).bucketRecord()
}

func (scan tierScan) bucketRecord() (record command.BucketRecord, err error) {
	if record.Checkpoints, err = scan.checkpoints(); err != nil {
		return record, err
	}
	if record.Generations, err = scan.generations(); err != nil {
		return record, err
	}
	record.Predecessors, err = scan.predecessors()
	return record, err
}

// Inherit adds the checkpoints and generations in record, which the surviving node's metadata lacks, so that the
// recovered cluster recognizes them in the bucket as its own.
func (r *Recovery) Inherit(record command.BucketRecord) error {
	if len(record.Generations)+len(record.Checkpoints) == 0 {
		return nil
	}
	// Continue above every checkpoint's log index. An earlier recovery that this node missed may have advanced the index.
	for _, checkpoint := range record.Checkpoints {
		r.index = max(r.index, checkpoint.Index+indexJump)
	}
	return r.change(func(t *transition) error {
		for _, generation := range record.Generations {
			if err := t.takeGeneration(command.TakeGeneration(generation)); err != nil {
				return err
			}
		}
		for _, checkpoint := range record.Checkpoints {
			if err := t.checkpointWritten(command.CheckpointWritten{Checkpoint: checkpoint}); err != nil {
				return err
			}
		}
		return nil
	})
}
