package selfcheck

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/system/stall"
)

// diskTimer finds disks that hang or are very slow.
type diskTimer struct {
	*Monitor
	prompt time.Duration // time since an operation last exceeded the timeout
}

// check records whether a disk is stalled, without doing any I/O itself. A slow disk counts as healthy again after
// twice DiskTimeout without a stall. checkSpace keeps probing it meanwhile, so by then at least one write has completed
// in time.
func (t *diskTimer) check(context.Context) {
	slow := t.options.Disks.Stalled(t.options.DiskTimeout)
	before := t.findings()
	t.prompt += stall.Interval
	switch {
	case slow != nil:
		t.prompt = 0
		if before.slow == nil {
			t.options.Logger.Error("disk is hanging or very slow; this node is giving up its leaderships", "err", slow)
		}
	case before.slow == nil:
	case t.prompt > 2*t.options.DiskTimeout:
		t.options.Logger.Info("disks are responding normally again")
	default:
		slow = before.slow
	}
	t.note(func(f *findings) { f.slow = slow })
	t.options.Metadata.SetUnhealthy(slow != nil || before.full != nil)
}

// checkSpace finds full disks, and probes slow ones. It blocks if a disk hangs.
func (m *Monitor) checkSpace(context.Context) {
	before := m.findings()
	full := m.options.Disks.Full()
	m.note(func(f *findings) { f.full = full })
	if full != nil && before.full == nil {
		m.options.Logger.Error("disk is full; this node is giving up its leaderships", "err", full)
	} else if full == nil && before.full != nil {
		m.options.Logger.Info("disks have free space again")
	}
	if before.slow == nil || full != nil {
		return
	}
	if err := m.options.Disks.Probe(); err != nil {
		m.options.Logger.Debug("failed to probe a slow disk", "err", err) // the log manager handles failed disks
	}
}
