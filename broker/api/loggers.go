package api

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/auth/audit"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/command"
)

const (
	// resourceLoggers is Kafka's BROKER_LOGGER config resource type. Its settings are not persisted: a changed log level
	// lasts until the node stops.
	resourceLoggers command.ResourceType = 8
	// rootLogger is the only logger of a node.
	rootLogger = "root"
	// levelStep is the distance between adjacent named slog levels.
	levelStep = slog.LevelInfo - slog.LevelDebug
	// traceLevel is the slog level for TRACE, the lowest of logLevels.
	traceLevel = slog.LevelDebug - levelStep
)

// logLevels returns Kafka's log level names, in order of increasing severity.
func logLevels() []string { return []string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"} }

func (h *Handlers) checkLoggers(broker string) error {
	if h.options.LogLevel == nil {
		return fmt.Errorf("the log level is controlled by the program that embeds this broker: %w", kafka.InvalidRequest)
	}
	return h.checkBroker(broker)
}

func (h *Handlers) describeLoggers(broker string) ([]settings.Entry, error) {
	if err := h.checkLoggers(broker); err != nil {
		return nil, err
	}
	levels := logLevels()
	at := int((h.options.LogLevel.Level() - traceLevel) / levelStep)
	return []settings.Entry{{
		Setting: settings.Setting{Name: rootLogger}, Value: &levels[max(0, min(at, len(levels)-1))],
		Source: settings.DynamicBrokerLogger,
	}}, nil
}

// alterLoggers sets the log level of this node (KIP-412).
func (h *Handlers) alterLoggers(who audit.Who, asked *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool,
) error {
	if err := h.checkLoggers(asked.ResourceName); err != nil {
		return err
	}
	at := -1
	for _, change := range asked.Configs {
		switch {
		case change.Name != rootLogger:
			return fmt.Errorf("logger %q does not exist: firn has one logger, %s: %w", change.Name, rootLogger,
				kafka.InvalidConfig)
		case change.Op != kmsg.IncrementalAlterConfigOpSet || change.Value == nil || at >= 0:
			return fmt.Errorf("the root logger supports only one SET operation per request: %w", kafka.InvalidRequest)
		}
		if at = slices.Index(logLevels(), *change.Value); at < 0 {
			return fmt.Errorf("invalid log level %q: use one of %v: %w", *change.Value, logLevels(), kafka.InvalidConfig)
		}
	}
	if validateOnly || at < 0 {
		return nil
	}
	level := h.options.LogLevel
	// Enable INFO temporarily, so that the audit line is logged regardless of the old and new levels.
	level.Set(min(level.Level(), slog.LevelInfo))
	h.auditChange(who, nil, "log level changed", "to", logLevels()[at])
	level.Set(traceLevel + slog.Level(at)*levelStep)
	return nil
}
