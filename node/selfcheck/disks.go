package selfcheck

import (
	"context"
	"time"

	"github.com/firnlog/firn/internal/stall"
)

// diskTimer finds disks that hang or are very slow.
type diskTimer struct {
	*Monitor
	prompt time.Duration // since an operation has last exceeded the timeout
}

// check never touches a disk. A slow disk is healthy again after two timeouts without a stall: checkSpace keeps it busy
// meanwhile, so at least one write has completed in time.
func (t *diskTimer) check(context.Context) {
	slow := t.options.Disks.Stalled(t.options.DiskTimeout)
	before := t.findings()
	t.prompt += stall.Interval
	switch {
	case slow != nil:
		t.prompt = 0
		if before.slow == nil {
			t.options.Logger.Error("a disk hangs or is very slow: this node hands over what it leads", "err", slow)
		}
	case before.slow == nil:
	case t.prompt > 2*t.options.DiskTimeout:
		t.options.Logger.Info("the disks respond in time again")
	default:
		slow = before.slow
	}
	t.note(func(f *findings) { f.slow = slow })
	t.options.Metadata.SetSick(slow != nil || before.full != nil)
}

// checkSpace finds full disks, and probes slow ones. It hangs with them.
func (m *Monitor) checkSpace(context.Context) {
	before := m.findings()
	full := m.options.Disks.Full()
	m.note(func(f *findings) { f.full = full })
	if full != nil && before.full == nil {
		m.options.Logger.Error("a disk is full: this node hands over what it leads", "err", full)
	} else if full == nil && before.full != nil {
		m.options.Logger.Info("the disks have space again")
	}
	if before.slow == nil || full != nil {
		return
	}
	if err := m.options.Disks.Probe(); err != nil {
		m.options.Logger.Debug("failed to probe a slow disk", "err", err) // the logs deal with disks that fail
	}
}
