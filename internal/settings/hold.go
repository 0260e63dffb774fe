package settings

import (
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
)

// IsHeld reports whether a topic with these overrides is under a legal hold.
func IsHeld(overrides map[string]string) bool {
	value, set := overrides[Hold]
	return set && isTrue(value)
}

// IsTiered reports whether a topic with these overrides has tiered storage enabled.
func IsTiered(overrides map[string]string) bool {
	value, set := overrides["remote.storage.enable"]
	return set && isTrue(value)
}

// HeldError rejects the removal of records from a topic under a legal hold. It carries POLICY_VIOLATION.
func HeldError(topic string) error {
	return fmt.Errorf("topic %q is under a legal hold, which only firn.hold=false ends: %w", topic, kafka.PolicyViolation)
}

// CheckHoldChange rejects a change of a topic's overrides that ends its hold other than by an explicit false, or that
// disables tiered storage under a hold.
func CheckHoldChange(topic string, before, after map[string]string) error {
	_, set := after[Hold]
	if IsHeld(before) && !set || IsHeld(after) && IsTiered(before) && !IsTiered(after) {
		return HeldError(topic)
	}
	return nil
}
