package replica

// recoveryEpochs is half the leader epochs that a quorum recovery skips.
const recoveryEpochs = 500

// keepDiverged copies a log whose committed records contradict the bucket, before its leader discards it: no follower
// may have them. After a quorum recovery, any record may be committed. A log that ends before the bucket does counts as
// merely behind.
func (p *Partition) keepDiverged(next *leadership) {
	log := p.log
	from, end := max(log.LocalLogStartOffset(), log.LogStartOffset(), p.erasedEnd(log)), log.EndOffset()
	committed := log.HighWatermark() >= next.tier.End || next.epoch-log.LatestEpoch() >= recoveryEpochs
	if !committed || next.linked() || end < next.tier.End || from >= end {
		return
	}
	if _, err := p.manager.options.Logs.KeepLost(log, from); err != nil {
		p.manager.options.Logger.Error("failed to keep a copy of a log that contradicts tiered storage",
			"partition", p.topicPartition.String(), "err", err)
	}
}
