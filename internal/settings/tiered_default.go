package settings

const (
	// RemoteStorageEnable is the topic setting that enables tiered storage.
	RemoteStorageEnable = "remote.storage.enable"
	// RemoteStorageDefault is its broker default.
	RemoteStorageDefault = Prefix + "remote.storage.default"
	// TieredByDefault is the value of RemoteStorageEnable for a topic that is tiered because of RemoteStorageDefault. It
	// is stored so that changing that default does not affect existing topics. It parses as true, but is distinguishable
	// from a client's explicit "true", which is stored in lower case.
	TieredByDefault = "TRUE"
)

// TieringOfExisting returns the settings that make an existing topic tiered by default. It returns nil if the topic's
// overrides already say whether it is tiered, or show that somebody has disabled its uploads.
func TieringOfExisting(overrides map[string]string) map[string]string {
	if _, said := overrides[RemoteStorageEnable]; said || isTrue(overrides["remote.log.delete.on.disable"]) ||
		isTrue(overrides["remote.log.copy.disable"]) {
		return nil
	}
	if IsRegistryManaged(overrides) {
		return RegistryTiering()
	}
	return map[string]string{RemoteStorageEnable: TieredByDefault}
}

// RegistryTiering returns the settings that make the topic of the schema registry tiered. The local copy stays, so that
// a restart does not need the bucket.
func RegistryTiering() map[string]string {
	return map[string]string{
		RemoteStorageEnable: "true", "remote.copy.lag.ms": "0", "remote.copy.lag.bytes": "0",
		"retention.ms": "-1", "retention.bytes": "-1", "local.retention.ms": "-1", "local.retention.bytes": "-1",
	}
}
