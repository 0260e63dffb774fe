package copier

import (
	"fmt"
	"time"

	"github.com/firnlog/firn/cluster/link"
)

// stallAfter is how long a partition's copy may make no progress before its report explains the stall.
const stallAfter = 30 * time.Second

// noteCommitted updates uncommittedSince, which tracks how long the high watermark has been stuck below the log end
// offset. The caller must hold mu.
func (p *partition) noteCommitted() {
	switch highWatermark := p.Local.HighWatermark(); {
	case highWatermark >= p.Local.EndOffset():
		p.uncommittedSince = time.Time{}
	case highWatermark != p.highWatermark || p.uncommittedSince.IsZero():
		p.highWatermark, p.uncommittedSince = highWatermark, time.Now()
	}
}

// explainStall sets r.Waiting or r.Delayed to the likely cause if the copy has made no progress for stallAfter although
// nothing has failed. The caller must hold mu.
func (p *partition) explainStall(r *link.Report) {
	p.noteCommitted()
	if !p.uncommittedSince.IsZero() && time.Since(p.uncommittedSince) >= stallAfter {
		r.Behind = max(r.Behind, time.Since(p.uncommittedSince))
		r.Waiting = fmt.Sprintf("the records from offset %d on are not committed in this cluster: check its disks and "+
			"in-sync replicas", r.HighWatermark)
		return
	}
	level := later(p.begun, p.caughtUp)
	if time.Since(later(level, p.advanced)) < stallAfter {
		return
	}
	r.Behind = time.Since(level)
	if p.stream == nil {
		r.Waiting = "the comparison with the source has not finished"
		return
	}
	id, state := p.stream.broker.id, p.stream.broker.state()
	flows := time.Since(state.delivered) < stallAfter
	switch {
	case state.throttled > 0 && flows:
		r.Delayed = "the source's quota limits the link"
	case state.throttled > 0:
		r.Waiting = "the source's quota lets no records through: raise its consumer_byte_rate for the link"
	case p.task.rate.Owed():
		r.Delayed = "the link's --rate limits the copy"
	case time.Since(state.withheld) < stallAfter:
		r.Waiting = fmt.Sprintf("broker %d of the source returns no records at offset %d: if they are in its tiered "+
			"storage, check that and remote.fetch.max.wait.ms", id, max(r.End, p.stream.from))
	case len(p.writing) > 0:
		r.Waiting = "waiting for the disk"
	case flows:
		r.Delayed = fmt.Sprintf("other partitions fill the responses of broker %d of the source", id)
	default:
		r.Waiting = fmt.Sprintf("no records have arrived from broker %d of the source: check it and the network", id)
	}
}
