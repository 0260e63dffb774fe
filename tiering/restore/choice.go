package restore

import (
	"time"

	"github.com/firnlog/firn/tiering/backup"
)

// maxBehind is how far the restored state may be behind later writes without the operator's consent.
const maxBehind = time.Minute

// Choice identifies the checkpoint and the restore point that a plan takes records and committed offsets from.
type Choice struct {
	Checkpoint string         // the key of the checkpoint's root
	Point      backup.PointID // zero if no restore point is used
}

// StateAt returns the time of the restored state in Unix milliseconds: that of the restore point or, if none is used,
// that of the checkpoint.
func (p *Plan) StateAt() int64 {
	if p.Backup != nil && p.Backup.Point != nil {
		return p.Backup.Point.At
	}
	return p.Checkpoint.WrittenAt
}

// Stale reports whether the restored state is more than a minute behind later writes that the bucket shows.
func (p *Plan) Stale() bool { return p.BehindMs > maxBehind.Milliseconds() }
