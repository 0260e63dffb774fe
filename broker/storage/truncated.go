package storage

import (
	"errors"
	"io/fs"
	"path"
)

// A log that recovery has truncated looks complete at the next start. A marker file keeps the fact until the broker has
// reported it to the controller, in case the process ends before that.

// markTruncated is called before recovery removes more than a torn last write. A full disk must not keep the log
// offline, so a failure is only logged.
func (d *directory) markTruncated() {
	d.env.truncated.Store(true)
	file, err := d.env.fs.Create(path.Join(d.path, truncatedMarkerName))
	if err == nil {
		err = errors.Join(file.Close(), d.env.fs.SyncDir(d.path))
	}
	if err != nil {
		d.env.logger.Warn("failed to record that recovery truncates a log", "directory", d.path, "err", err)
	}
}

// clearTruncated removes the markers. One that remains only makes the controller more cautious after the next kill.
func (m *Manager) clearTruncated() {
	if !m.env.truncated.Swap(false) {
		return
	}
	for _, dir := range m.dirs {
		if dir.err() != nil {
			continue
		}
		if err := m.env.fs.Remove(path.Join(dir.path, truncatedMarkerName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.env.logger.Warn("failed to remove the marker of a truncated log", "directory", dir.path, "err", err)
		}
	}
}
