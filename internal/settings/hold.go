package settings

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
