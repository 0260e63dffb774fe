package storage

import (
	"errors"
	"io/fs"
	"path"
)

// A log that recovery has truncated looks complete at the next start. A marker file records the truncation until the
// broker has reported it to the controller, in case the process ends before that.

// markTruncated writes a marker file, so that a truncation by recovery is reported to the controller even after another
// restart. Call it before truncating; torn means that only an incomplete last batch is removed. A full disk must not
// keep the log offline, so a failure is only logged.
func (d *directory) markTruncated(torn bool) {
	flag, marker := &d.env.truncated, truncatedMarkerName
	if torn {
		flag, marker = &d.env.torn, tornMarkerName
	}
	flag.Store(true)
	file, err := d.env.fs.Create(path.Join(d.path, marker))
	if err == nil {
		err = errors.Join(file.Close(), d.env.fs.SyncDir(d.path))
	}
	if err != nil {
		d.env.logger.Warn("failed to record that recovery truncates a log", "directory", d.path, "err", err)
	}
}

// clearTruncated removes the marker files that markTruncated wrote. A failure is harmless: the truncation is merely
// reported to the controller again.
func (m *Manager) clearTruncated() {
	if m.env.truncated.Swap(false) {
		m.removeMarkers(truncatedMarkerName)
	}
	if m.env.torn.Swap(false) {
		m.removeMarkers(tornMarkerName)
	}
}

func (m *Manager) removeMarkers(name string) {
	for _, dir := range m.dirs {
		if dir.err() != nil {
			continue
		}
		if err := m.env.fs.Remove(path.Join(dir.path, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.env.logger.Warn("failed to remove the marker of a truncated log", "directory", dir.path, "err", err)
		}
	}
}
