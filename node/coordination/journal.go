package coordination

import (
	"time"

	"github.com/firnlog/firn/broker/coordinator"
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/internal/epochs"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/state"
)

// store implements coordinator.Store. It keeps the coordinators' materialized state in a keyspace of the state
// database.
type store struct{ *state.Keyspace }

// Write implements coordinator.Store.
func (s store) Write(changes []coordinator.Change) error {
	return s.Update(func(w state.Writer) error {
		for _, change := range changes {
			if change.Value == nil {
				w.Delete(change.Key)
			} else {
				w.Set(change.Key, change.Value)
			}
		}
		return nil
	})
}

// journal adapts the local replica of an internal topic partition to the coordinator.Journal interface.
type journal struct {
	replica.Journal
	codec record.Codec
	now   func() time.Time // the wall clock
}

// Append implements coordinator.Journal.
func (j journal) Append(producer *coordinator.Producer, records []coordinator.Record) (int64, error) {
	options := record.PlainProducer()
	options.Codec = j.codec
	guard := replica.NoGuard
	if producer != nil {
		options.Transactional, options.ProducerID, options.ProducerEpoch = true, producer.ID, producer.Epoch
		guard = replica.VerificationGuard(producer.Guard)
	}
	builder, now := record.NewBuilder(options), j.now().UnixMilli()
	for _, r := range records {
		builder.Append(now, r.Key, r.Value)
	}
	return j.Journal.Append(builder.Build(), guard)
}

// Bounds implements coordinator.Journal. It returns the zero value if the partition has no open log, in which case
// reads fail too.
func (j journal) Bounds() coordinator.Bounds {
	log, err := j.Log()
	if err != nil {
		return coordinator.Bounds{}
	}
	return coordinator.Bounds{
		Start: log.LogStartOffset(), HighWatermark: log.HighWatermark(), End: log.EndOffset(),
		Cleaned: j.Cleaned(), Replicated: j.Replicated(), AlwaysInSync: j.AlwaysInSync(), CutOff: j.CutOff(),
	}
}

// EpochEnd implements coordinator.Journal.
func (j journal) EpochEnd(epoch kafka.LeaderEpoch) epochs.End {
	log, err := j.Log()
	if err != nil {
		return epochs.Unknown()
	}
	return log.EndOffsetForEpoch(epoch)
}
