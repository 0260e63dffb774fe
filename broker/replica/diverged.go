package replica

// recoveryEpochs is the smallest jump in leader epochs that is taken as a sign that the metadata quorum was recovered
// after a loss. Such a recovery skips twice as many epochs.
const recoveryEpochs = 500

// keepDiverged is called before a new leader discards a log that contradicts the bucket. If the log holds committed
// records, which might exist nowhere else, it saves a copy. After a quorum recovery, all records are treated as
// committed. A log that ends below the remote end is usually just behind, and copying it would delay the election. Its
// range is only noted, so that a real loss can be reported later. Linked logs are skipped.
func (p *Partition) keepDiverged(next *leadership) {
	log := p.log
	from, end := max(log.LocalLogStartOffset(), log.LogStartOffset(), p.erasedEnd(log)), log.EndOffset()
	committed := log.HighWatermark() >= next.tier.End || next.epoch-log.LatestEpoch() >= recoveryEpochs
	if next.linked() || from >= end {
		return
	}
	if !committed || end < next.tier.End {
		log.NoteDiscard(from)
		return
	}
	if _, err := p.manager.options.Logs.KeepLost(log, from); err != nil {
		log.NoteDiscard(from)
		p.manager.options.Logger.Error("failed to keep a copy of a log that contradicts tiered storage",
			"partition", p.topicPartition.String(), "err", err)
	}
}
