package copier

import (
	"time"

	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

// Reports returns a report for each partition of the requested topics that this broker leads.
func (c *Copier) Reports(request link.ReportRequest) (reports []link.Report) {
	img := c.options.Metadata.Image()
	for _, id := range request.Topics {
		topic, _ := img.TopicInfoByID(id)
		for i := int32(0); topic.Has(i); i++ {
			if p, err := c.options.Replicas.PartitionByID(kafka.TopicIDPartition{ID: id, Partition: i}); err == nil {
				if report, leads := c.report(p, topic.Link, request.Flush); leads {
					reports = append(reports, report)
				}
			}
		}
	}
	return reports
}

func (c *Copier) report(p *replica.Partition, state *image.TopicLink, flush bool) (link.Report, bool) {
	r := link.Report{Partition: p.ID(), LeaderEpoch: p.LeaderEpoch(), SourceEnd: -1}
	log, err := p.Log()
	if err != nil || p.CheckLeader(r.LeaderEpoch) != nil {
		return r, false
	}
	if p.Linked() { // after a failure, the controller's next report request tries again to end the transactions
		if err := p.EndCopiedTransactions(); err != nil {
			r.Waiting = err.Error()
		}
	}
	// Read the high watermark both before and after listing the open transactions. The list may miss transactions that
	// start between the two values: see Report.Unchecked.
	checked := log.HighWatermark()
	r.Open = openTransactions(log)
	r.Start, r.HighWatermark, r.End = log.VisibleStartOffset(), log.HighWatermark(), log.EndOffset()
	r.Unchecked = max(r.HighWatermark-checked, 0)
	r.Settled = r.HighWatermark == r.End && p.Settled(r.LeaderEpoch)
	if index := int(r.Partition.Partition); state.Is(image.LinkOpen) && index < len(state.Cuts) {
		r.CutEpoch = log.EpochAt(state.Cuts[index].Offset - 1)
	}
	if flush && r.HighWatermark < r.End {
		log.RequestFlush()
	}
	if copying := c.find(p); copying != nil && copying.Epoch == r.LeaderEpoch {
		copying.describe(&r)
	}
	return r, true
}

func (p *partition) describe(r *link.Report) {
	r.Bytes = p.totals.bytes.Load()
	p.totals.mu.Lock()
	r.Events = p.totals.events
	p.totals.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteIdle()
	r.CaughtUp = !p.caughtUp.IsZero()
	r.Readable = r.CaughtUp && r.HighWatermark >= min(p.historyEnd, p.Local.EndOffset())
	r.SourceEnd, r.SinceContact, r.Waiting = p.sourceEnd, time.Since(later(p.begun, p.contact)), p.waiting
	if p.stream != nil {
		r.Verified = p.stream.verified
		r.Throttled = p.stream.broker.state().throttled
	}
	if !r.Verified || r.End < r.SourceEnd {
		r.Behind = time.Since(later(p.begun, p.caughtUp))
	}
	if p.stopped != nil {
		r.Stop, r.Reason = p.stopped.code, p.stopped.reason
	} else if !p.epochAheadSince.IsZero() && time.Since(p.epochAheadSince) > staleMetadata {
		r.Reason, r.Stop, r.Waiting = "diverged: "+p.waiting, image.StopDiverged, ""
	} else if r.Waiting == "" {
		p.explainStall(r)
	}
}

// openTransactions returns a log's open transactions. It omits a transaction whose records are all deleted, unless the
// last stable offset is still held at the start of a non-empty log, which blocks consumers.
func openTransactions(log *storage.Log) (open []link.OpenTransaction) {
	start, stable := log.LogStartOffset(), log.LastStableOffset()
	for _, producer := range log.Producers() {
		first := producer.TxnStartOffset
		if first >= start || first >= 0 && (stable == start || producer.HasRecords) && start < log.EndOffset() {
			open = append(open, link.OpenTransaction{
				ProducerID: producer.ProducerID, ProducerEpoch: producer.Epoch, FirstOffset: first,
				Timestamp: producer.LastTimestamp,
			})
		}
	}
	return open
}
