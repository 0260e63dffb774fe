package kafka

import (
	"errors"
	"log/slog"
)

// RetryLevel returns the level at which to log a failure that is retried. A change of controller, which every rolling
// restart has, is no warning: brokers warn through their heartbeats if there is none for long.
func RetryLevel(err error) slog.Level {
	if errors.Is(err, NotController) || errors.Is(err, RequestTimedOut) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}
