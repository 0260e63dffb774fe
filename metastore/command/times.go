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
	case RenewUpload:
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
	case ReplaceErased:
		c.Replace.ElapsedMs = elapsedMs
		return c
	case AdvanceErasure:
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
	}
	return cmd
}
