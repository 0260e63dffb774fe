package settings

import "testing"

// An older broker ignores a setting that it does not know, so the setting must wait until there is none.
func TestLevelIsDeclaredForEveryOwnTopicSetting(t *testing.T) {
	for _, s := range Topic() {
		if s.Own() && s.Level == 0 && s.Name != remoteDelete { // which the first release has
			t.Errorf("%s has no feature level: put its row into topicLeveledRows, or give its table option a Level", s.Name)
		}
	}
}

func TestLevelsOfSettingsKeepTheirNumbers(t *testing.T) {
	for want, names := range map[int16][]string{
		0:  {remoteDelete, "retention.ms", "log.retention.ms", ExportWarehouse, "unknown"},
		3:  {UndoMs, DefaultUndoMs, Hold, RemotePack},
		4:  {ExportTable, ExportSchema, ExportMode, ExportPartitionBy, ExportIntervalMs},
		5:  {RegistryManaged, RegistryLastID, RegistryCheckpointedID},
		6:  {RemoteRollMs},
		9:  {"firn.export.types", "firn.export.max.misfits"},
		10: {BackupIntervalMs},
		11: {"firn.export.exclude", ExportContext},
	} {
		for _, name := range names {
			if got := LevelOf(name); got != want {
				t.Errorf("%s requires level %d, want %d", name, got, want)
			}
		}
	}
}
