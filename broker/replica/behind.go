package replica

import (
	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
)

// behindBytes is how far a reader may lag and still count as live traffic: two responses of the usual size.
const behindBytes = 2 << 20

// isBehind reports whether a read is a catch-up read. It estimates the remaining committed bytes from the average
// size of the records just read. A follower that producers wait for has all committed records, so it is never behind.
func isBehind(read storage.ReadResult, committed int64) bool {
	if read.Size == 0 {
		return false
	}
	bytesPerOffset := float64(read.Size) / float64(read.NextOffset-read.FirstOffset)
	return float64(committed-read.NextOffset)*bytesPerOffset > behindBytes
}

// appendFetched appends the records of a Fetch response. If the log ends below the sender's high watermark, the replica
// is catching up and no producer waits for it, so the records are appended in throttled steps as background work.
func (p *Partition) appendFetched(log *storage.Log, epoch kafka.LeaderEpoch, response Fetched) error {
	if first := p.state.Load().firstEpoch; first > 0 && len(response.Records) >= record.HeaderSize &&
		record.Batch(response.Records).LeaderEpoch() < first {
		if err := log.MarkFirstEpoch(first); err != nil {
			return err
		}
	}
	budget := p.manager.options.Heavy
	if response.HighWatermark <= log.EndOffset() {
		budget.BeginLive(len(response.Records))
		defer budget.EndLive()
		_, err := log.AppendFetched(epoch, response.Records)
		return err
	}
	for rest := response.Records; len(rest) > 0; {
		size := batchBoundary(rest, budget.Step(len(rest)))
		if _, err := log.AppendFetched(epoch, rest[:size]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	if budget.Shared() && log.Policy() == storage.FlushSoon {
		log.RequestFlush() // flush early: a whole second of catch-up data flushed at once would stall live traffic
	}
	return nil
}

// batchBoundary returns the first batch boundary in records at or after a byte position. For invalid data it returns
// len(records), so that the append reports the error.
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
