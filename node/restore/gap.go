package restore

import (
	"errors"
	"fmt"

	"github.com/firnlog/firn/tiering/checkpoint"
)

// MaxOffsetGap is the largest number of offsets that a restore skips to avoid reusing the offsets of lost records. It
// is the upper limit of RestoreOptions.OffsetGap.
const MaxOffsetGap = checkpoint.MaxMargin

func (o *RestoreOptions) checkGap() error {
	switch {
	case o.OffsetGap < 0 || o.OffsetGap > MaxOffsetGap:
		return fmt.Errorf("OffsetGap is %d: use 1 to %d, or 0 for the default", o.OffsetGap, MaxOffsetGap)
	case o.OffsetGap > 0 && o.ReuseOffsets:
		return errors.New("OffsetGap and ReuseOffsets are mutually exclusive")
	}
	return nil
}

func (r *restoration) reportGap(report *RestoreReport) {
	partitions, gap := r.plan.NarrowGaps()
	if partitions == 0 {
		return
	}
	report.OffsetGap = gap
	report.OffsetGapWarning = fmt.Sprintf("New records start as few as %d offsets after the highest known one. If the "+
		"lost cluster wrote more than that to a partition after its last report, new records get the offsets of lost "+
		"ones. A reader that has stored such an offset then skips new records, or finds its offset out of range: move "+
		"it back to the restored end.", gap)
}
