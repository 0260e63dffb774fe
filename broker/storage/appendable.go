package storage

// CheckAppend returns an error if the log cannot accept a leader's appends now. It does not check the free disk space.
// It never waits for the log's lock, which a write to a hung disk may hold. If the lock is taken, it checks only
// whether the log is offline or waiting for its producer state.
func (l *Log) CheckAppend() error {
	if !l.mu.TryLock() {
		if err := l.Err(); err != nil {
			return err
		}
		return l.checkRecalled()
	}
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.checkLeading(l.epoch)
}
