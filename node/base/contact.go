package base

import "time"

// MetadataAge returns the time since this node last heard from the controller, once that exceeds a broker session. It
// returns 0 while the node is in contact.
func (b *Base) MetadataAge() time.Duration {
	heard := b.Meta.LastCurrent()
	if age := time.Since(heard); age >= b.Config.Quorum.SessionTimeout && !heard.IsZero() &&
		b.Meta.Latest().Controller != b.Config.NodeID {
		return age
	}
	return 0
}
