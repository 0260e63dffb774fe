package settings

import "errors"

// BackupIntervalMs is the setting that enables the continuous backup.
const BackupIntervalMs = Prefix + "backup.interval.ms"

// backupIntervalMs validates BackupIntervalMs. Uploads wait up to a minute for a restore point, so the interval is
// capped at 30 s to allow two attempts to create one.
func backupIntervalMs(value string) error {
	if n, err := ParseLong(value); err != nil || n != 0 && (n < 1000 || n > 30000) {
		return errors.New("must be between 1000 and 30000, or 0")
	}
	return nil
}
