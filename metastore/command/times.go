package command

import "slices"

// At replaces the proposer's elapsed time in a command with the leader's, so that other nodes' clocks do not matter. A
// deadline is shifted by the same amount.
func At(cmd Command, elapsedMs int64) Command {
	switch c := cmd.(type) {
	case DeleteTopic:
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
	case ReplaceErased:
		c.Replace.ElapsedMs = elapsedMs
		return c
	case AdvanceErasure:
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
	case HideRecords:
		c.ElapsedMs = elapsedMs
		return c
	case ExpireHidden:
		c.ElapsedMs = elapsedMs
		return c
	case ShowRecords:
		c.ElapsedMs = elapsedMs
		return c
	case DropRecords:
		c.ElapsedMs = elapsedMs
		return c
	case FollowLink:
		return c.withElapsed(elapsedMs)
	}
	return shiftDeadline(cmd, elapsedMs)
}

// shiftDeadline implements At for the commands that have a deadline. It returns other commands unchanged.
func shiftDeadline(cmd Command, elapsedMs int64) Command {
	switch c := cmd.(type) {
	case ReserveUploads:
		c.DeadlineMs += elapsedMs - c.ElapsedMs
		c.ElapsedMs = elapsedMs
		return c
	case RenewUpload:
		c.DeadlineMs += elapsedMs - c.ElapsedMs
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
	}
	return cmd
}

// withElapsed returns a copy of the command whose topic deletions have the given elapsed time.
func (c FollowLink) withElapsed(elapsedMs int64) FollowLink {
	c.Topics = slices.Clone(c.Topics)
	for i := range c.Topics {
		if old := &c.Topics[i].Replaces; !old.ID.IsZero() {
			old.ElapsedMs = elapsedMs
		}
	}
	return c
}
