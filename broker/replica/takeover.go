package replica

// lead prepares the log for this broker to lead in next.epoch. Remote records are committed, but after a power loss or
// an unclean election the local log may end below the remote end offset, or have different records there. Such a log is
// discarded and restarts at the remote end offset before it serves, so that no offset has two records.
func (p *Partition) lead(previous, next *leadership) {
	// A metadata snapshot may skip epochs, in which other brokers may have led.
	continues := previous != nil && previous.leader == next.leader && previous.epoch+1 == next.epoch
	compares := next.tier != nil && !continues
	if compares {
		p.log.Follow(next.epoch) // stops appends, and drops an epoch without records from the comparison
	}
	if tier := next.tier; compares && p.log.DivergesFrom(tier.Start, tier.End, tier.LastEpoch()) {
		p.manager.options.Logger.Warn("discarding local log that lacks the newest records in tiered storage",
			"partition", p.topicPartition.String(), "end", p.log.EndOffset(), "remote_end", tier.End,
			"epoch", int32(p.log.LatestEpoch()), "remote_epoch", int32(tier.EndEpoch))
		p.keepDiverged(next)
		if err := p.log.StartAs(next.epoch, tier.End); err != nil {
			p.manager.options.Logger.Error("partition rejects appends: failed to restart its log at the remote end offset",
				"partition", p.topicPartition.String(), "err", err)
			return
		}
	}
	if next.onlySourceEpochs() {
		p.leadLinked(previous, next)
	} else {
		p.log.Lead(next.epoch)
	}
	if next.tier != nil {
		p.log.SetHighWatermark(max(next.tier.End, next.hiddenEnd())) // uploaded and hidden records are known to be committed
	}
}
