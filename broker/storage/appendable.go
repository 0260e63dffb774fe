package storage

import "cmp"

// CheckAppend returns why the log rejects all appends of its leader, or nil. It never waits for a write in progress,
// whose disk may hang.
func (l *Log) CheckAppend() error {
	if !l.mu.TryLock() {
		return cmp.Or(l.Err(), l.checkRecalled())
	}
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.checkLeading(l.epoch)
}
