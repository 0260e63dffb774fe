package settings

import (
	"maps"
	"strconv"
)

// RegistryTopic stores the schemas of the schema registry.
const RegistryTopic = "_schemas"

// The topic settings in which the schema registry stores its state on RegistryTopic.
const (
	RegistryManaged        = Prefix + "registry.managed"
	RegistryLastID         = Prefix + "registry.last.id"
	RegistryCheckpointedID = Prefix + "registry.checkpointed.id"
)

// RegistryIDGap is the number of schema ids that a restore skips to avoid reusing one. If its topic is tiered, the
// registry must therefore assign no id more than this far beyond the last id in the bucket's checkpoint.
const RegistryIDGap = 10_000

// IsRegistryState reports whether name is one of the topic settings in which the schema registry stores its state.
func IsRegistryState(name string) bool {
	return name == RegistryManaged || name == RegistryLastID || name == RegistryCheckpointedID
}

// IsRegistryManaged reports whether only the schema registry may write to a topic with these overrides.
func IsRegistryManaged(overrides map[string]string) bool {
	value, set := overrides[RegistryManaged]
	return set && isTrue(value)
}

// RegistryID returns the schema id stored in overrides under name, which is RegistryLastID or RegistryCheckpointedID.
// It returns 0 if the setting is absent.
func RegistryID(overrides map[string]string, name string) int64 {
	id, _ := strconv.ParseInt(overrides[name], 10, 64)
	return id
}

// SkipRegistryIDs returns the overrides for a restored _schemas topic. If RegistryLastID is set, it adds RegistryIDGap
// to it, to skip the ids that the lost cluster may have assigned.
func SkipRegistryIDs(overrides map[string]string) map[string]string {
	last := RegistryID(overrides, RegistryLastID)
	if last == 0 {
		return overrides
	}
	overrides = maps.Clone(overrides)
	overrides[RegistryLastID] = strconv.FormatInt(last+RegistryIDGap, 10)
	return overrides
}

// CheckRegistryClient rejects a client's change of the topic settings that the registry maintains. A client may only
// turn RegistryManaged off.
func CheckRegistryClient(before, after map[string]string) error {
	for _, name := range []string{RegistryManaged, RegistryLastID, RegistryCheckpointedID} {
		if before[name] != after[name] && (name != RegistryManaged || IsRegistryManaged(after)) {
			return invalid("%s is set by the schema registry; clients can only set %s=false", name, RegistryManaged)
		}
	}
	return nil
}
