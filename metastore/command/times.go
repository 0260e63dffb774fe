package command

// At gives the command with the elapsed time that it has where it was proposed replaced by that of the leader, so that
// clocks of other nodes do not matter. A deadline moves with it: what lies between the two stays.
func At(cmd Command, elapsedMs int64) Command {
	switch c := cmd.(type) {
	case DeleteTopic:
		c.ElapsedMs = elapsedMs
		return c
	case ReserveUploads:
		c.DeadlineMs += elapsedMs - c.ElapsedMs
		c.ElapsedMs = elapsedMs
		return c
	case AdvanceStart:
		c.ElapsedMs = elapsedMs
		return c
	case EmptyTier:
		c.ElapsedMs = elapsedMs
		return c
	case LapseReservations:
		c.ElapsedMs = elapsedMs
		return c
	case ReplaceRange:
		c.ElapsedMs = elapsedMs
		return c
	case PinSnapshot:
		c.Pin.DeadlineMs += elapsedMs - c.ElapsedMs
		c.ElapsedMs = elapsedMs
		return c
	case ExtendPin:
		c.DeadlineMs += elapsedMs - c.ElapsedMs
		c.ElapsedMs = elapsedMs
		return c
	case CommitLastUpload:
		c.ElapsedMs = elapsedMs
		return c
	case UndoDeletion:
		c.ElapsedMs = elapsedMs
		return c
	case DropDeleted:
		c.ElapsedMs = elapsedMs
		return c
	case CheckpointWritten:
		c.ElapsedMs = elapsedMs
		return c
	}
	return hiddenAt(cmd, elapsedMs)
}

// maxAheadMs is how far the time of a command about hidden records may be ahead of the leader's.
const maxAheadMs = 60_000

// hiddenAt is At for the commands about hidden records, which keep the proposer's time unless it is far ahead. A
// broker's clock runs on while the quorum has no leader. In the log, its time would make hidden records and deleted
// topics due early, and put the deadlines of all new reservations in the past.
func hiddenAt(cmd Command, elapsedMs int64) Command {
	limited := func(proposed int64) int64 {
		if proposed > elapsedMs+maxAheadMs {
			return elapsedMs
		}
		return proposed
	}
	switch c := cmd.(type) {
	case HideRecords:
		c.ElapsedMs = limited(c.ElapsedMs)
		return c
	case ExpireHidden:
		c.ElapsedMs = limited(c.ElapsedMs)
		return c
	case ShowRecords:
		c.ElapsedMs = limited(c.ElapsedMs)
		return c
	case DropRecords:
		c.ElapsedMs = limited(c.ElapsedMs)
		return c
	}
	return cmd
}
