package settings

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// CheckErasable rejects the erasure of records from a topic with these overrides. The error carries POLICY_VIOLATION.
func CheckErasable(topic string, overrides map[string]string) error {
	switch {
	case kafka.IsInternalTopic(topic) || topic == RegistryTopic:
		return fmt.Errorf("cannot erase records from the internal topic %q: %w", topic, kafka.PolicyViolation)
	case IsHeld(overrides):
		return HeldError(topic)
	case !IsTiered(overrides):
		return fmt.Errorf("erasure requires tiered storage: set remote.storage.enable=true on topic %q: %w", topic,
			kafka.PolicyViolation)
	}
	return nil
}
