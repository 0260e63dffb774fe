package image

// Sickness is the reason why a running broker is unhealthy. Such a broker does not lead or stay in an ISR where healthy
// brokers can replace it. The values are persisted and must not change.
type Sickness uint8

// The values of Sickness.
const (
	Healthy Sickness = iota
	// SlowDisk means that an operation on one of the broker's disks has exceeded firn.disk.timeout.ms.
	SlowDisk
	// FullDisk means that one of the broker's disks has no free space beyond its reserve.
	FullDisk
	// Unreachable means that the broker's heartbeats reach the controller, but its followers cannot reach the broker.
	Unreachable
)

// String returns the cause, for log lines and messages.
func (s Sickness) String() string {
	switch s {
	case Healthy:
		return "none"
	case SlowDisk:
		return "a disk hangs or is very slow"
	case FullDisk:
		return "a disk is full"
	case Unreachable:
		return "other brokers cannot reach it"
	}
	return "unknown"
}

// Unhealthy reports whether the broker is unhealthy. It is false for nil.
func (b *Broker) Unhealthy() bool { return b != nil && b.Sickness != Healthy }

// BarsUnhealthy reports whether unhealthy replicas must stay out of the ISR. They may join only while the ISR is below
// its minimum size.
func (p *Partition) BarsUnhealthy() bool { return len(p.ISR) >= p.Minimum() }
