package base

import "time"

// MetadataAge returns the time since this node last heard from the controller, or was the controller itself. It returns
// 0 if that time is below the broker session timeout, if there has been no contact yet, or if this node is now the
// controller.
func (b *Base) MetadataAge() time.Duration {
	heard := b.Meta.LastCurrent()
	if age := time.Since(heard); age >= b.Config.Quorum.SessionTimeout && !heard.IsZero() &&
		b.Meta.Latest().Controller != b.Config.NodeID {
		return age
	}
	return 0
}
