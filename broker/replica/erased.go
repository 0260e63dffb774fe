package replica

import "github.com/firnlog/firn/broker/storage"

// readUnlessErased is readLocal, except that it leaves the offsets of an erasure to the remote segments. Local segments
// keep the erased records until they are deleted, and must not pass them to a consumer or another replica.
func (p *Partition) readUnlessErased(log *storage.Log, req storage.ReadRequest) (storage.ReadResult, error) {
	if state := p.state.Load(); req.Offset < state.erasedBelow && req.Offset >= log.LogStartOffset() &&
		req.Offset >= state.tier.Start && req.Offset < req.UpTo {
		return storage.ReadResult{}, storage.ErrNotLocal
	}
	return p.manager.readLocal(log, req)
}
