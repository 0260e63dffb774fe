package link

import (
	"time"

	"github.com/firnlog/firn/internal/kafka"
)

// ReportRequest asks a broker for a Report on each partition that it leads in the given topics. The topics need not be
// linked.
type ReportRequest struct {
	Topics []kafka.TopicID
	// Flush asks each log to flush, as a waiting consumer would, so that its high watermark reaches its end offset.
	Flush bool
	// Examine requests Report.LastEpoch, Report.Producers and Report.Discard. LastBatch requests these fields and
	// Report.LastBatch.
	Examine, LastBatch bool
}

// Report is a partition leader's description of its log, and of its progress in copying from the source.
type Report struct {
	Partition   kafka.TopicIDPartition
	LeaderEpoch kafka.LeaderEpoch // the leader's epoch, read before the offsets

	Start, HighWatermark, End int64
	// Settled means that the high watermark is at the end, and that all followers in the ISR have fetched in this leader
	// epoch, so none of them has a longer log.
	Settled bool
	Open    []OpenTransaction
	// Unchecked is how far the high watermark advanced while Open was read. Open may lack transactions that start in these
	// last offsets.
	Unchecked int64

	CutEpoch  kafka.LeaderEpoch // the epoch of the last copied batch, if the partition is promoted
	LastEpoch kafka.LeaderEpoch // the leader epoch of the last batch, or -1; valid only if the ReportRequest asked for it
	Producers []int64           // the ids of the transactional producers in the log's producer state
	Discard   string            // why the records written since the promotion cannot be discarded, if the topic is sealed
	// Identifies the last batch; zero if it was not requested, the log is empty, or the batch is not committed.
	LastBatch Fingerprint

	// The fields below describe the progress of the copy, while the partition is being copied. Waiting is also set if
	// ending the copied transactions fails during a promotion.
	SourceEnd int64 // the source's high watermark at the last contact, or -1
	// The partition is being fetched, and the source's responses have confirmed that the log does not diverge.
	Verified     bool
	CaughtUp     bool          // this leader has reached an end offset of the source at least once
	Readable     bool          // the records copied by the time CaughtUp was set are committed
	SinceContact time.Duration // the time since the source's last response, or since the copy began
	// The time since the copy was last caught up, or since its high watermark got stuck; 0 if it is current.
	Behind    time.Duration
	Bytes     int64         // the bytes that this leader has copied
	Throttled time.Duration // the throttle time that the source last returned
	Waiting   string        // why the copy is temporarily blocked; empty if it is not
	Delayed   string        // why the copy has not advanced lately, although nothing has failed
	Stop      string        // why the copy has stopped: one of the Stop constants of package image, or empty
	Reason    string        // the details of Stop
	Events    []Event       // the latest gaps and truncations
}

// OpenTransaction is a transaction without a marker in a partition.
type OpenTransaction struct {
	ProducerID    int64
	ProducerEpoch int16
	FirstOffset   int64
	Timestamp     int64 // the timestamp of the producer's last batch, in Unix milliseconds
}
