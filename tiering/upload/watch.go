package upload

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// progressEvery is the interval at which a slow upload logs its progress. Faster uploads log none.
const progressEvery = 30 * time.Second

// watch logs the progress of one upload. A silently hung upload would keep its partition on local disk indefinitely.
type watch struct {
	logger     *slog.Logger
	key        string
	size       int64
	begun      time.Time
	sent       atomic.Int64 // bytes, including retransmissions
	lastLogged int64        // value of sent at the last log message
}

func newWatch(logger *slog.Logger, key string, size int64) *watch {
	return &watch{logger: logger, key: key, size: size, begun: time.Now()}
}

// logProgress logs the number of bytes sent, as a warning if it has not changed since the last call.
func (w *watch) logProgress() {
	sent := w.sent.Load()
	attributes := []any{"key", w.key, "bytes", w.size, "sent", sent, "for", time.Since(w.begun).Round(time.Second)}
	if sent == w.lastLogged {
		w.logger.Warn("upload is making no progress", attributes...)
	} else {
		w.logger.Info("upload is in progress", attributes...)
	}
	w.lastLogged = sent
}
