package replica

import (
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// behindBytes is how much a reader may have left of a partition and still count as live: two answers of the usual size.
const behindBytes = 2 << 20

// isBehind reports whether a reader catches up, by what is left after a read up to the end of the committed records.
// Those are taken to be as large as the ones that were read. A follower for which producers wait is never behind: it
// has all that is committed.
func isBehind(read storage.ReadResult, committed int64) bool {
	if read.Size == 0 {
		return false
	}
	bytesPerOffset := float64(read.Size) / float64(read.NextOffset-read.FirstOffset)
	return float64(committed-read.NextOffset)*bytesPerOffset > behindBytes
}

// appendFetched appends what the leader has sent. Records that are committed without this replica keep no producer
// waiting, and go in steps.
func (p *Partition) appendFetched(log *storage.Log, epoch kafka.LeaderEpoch, answer Fetched) error {
	if first := p.state.Load().firstEpoch; first > 0 && len(answer.Records) >= record.HeaderSize &&
		record.Batch(answer.Records).LeaderEpoch() < first {
		if err := log.MarkFirstEpoch(first); err != nil {
			return err
		}
	}
	budget := p.manager.options.Heavy
	if answer.HighWatermark <= log.EndOffset() {
		budget.BeginLive(len(answer.Records))
		defer budget.EndLive()
		_, err := log.AppendFetched(epoch, answer.Records)
		return err
	}
	for rest := answer.Records; len(rest) > 0; {
		size := batchBoundary(rest, budget.Step(len(rest)))
		if _, err := log.AppendFetched(epoch, rest[:size]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	if budget.Shared() && log.Policy() == storage.FlushSoon {
		log.RequestFlush() // a whole second of this would keep the disk from live traffic
	}
	return nil
}

// batchBoundary is the first end of a batch at or after a position. What is no batch goes with the ones before it, for
// the log to judge.
func batchBoundary(records []byte, position int) int {
	if position == len(records) {
		return position
	}
	end := 0
	for end < position {
		batch, _, err := record.Next(records[end:])
		if err != nil {
			return len(records)
		}
		end += len(batch)
	}
	return end
}
