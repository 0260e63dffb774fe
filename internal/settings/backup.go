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

// backsUpSooner reports whether backup interval a is safer than b. Any interval is safer than 0.
func backsUpSooner(a, b string) bool {
	x, _ := ParseLong(a)
	y, _ := ParseLong(b)
	return x > 0 && (y == 0 || x < y)
}

// backupCandidates returns the values from which the cluster's BackupIntervalMs is chosen: those that nodes of any role
// set explicitly, or only 0 if that is a node's dynamic value.
func (c Cluster) backupCandidates() (values []string) {
	for _, n := range c.Nodes {
		dynamic := BrokerLayers{Dynamic: n.Dynamic, DynamicDefault: c.DynamicDefault}
		if value, explicit := canonicalValue(dynamic, BackupIntervalMs); explicit && value == "0" {
			return []string{value}
		}
		if value, explicit := canonicalValue(c.layersOf(n), BackupIntervalMs); explicit {
			values = append(values, value)
		}
	}
	return values
}

// StaticBackupInterval returns the BackupIntervalMs that the nodes' configuration files result in, if any sets it. own
// looks up the settings of a node that may not have published them, and may be nil.
func (c Cluster) StaticBackupInterval(own BrokerLookup) (value string, explicit bool) {
	var values []string
	add := func(static BrokerLookup) {
		if value, explicit := canonicalValue(BrokerLayers{Static: static}, BackupIntervalMs); explicit {
			values = append(values, value)
		}
	}
	add(own)
	for _, n := range c.Nodes {
		add(n.static)
	}
	if len(values) == 0 {
		return "", false
	}
	return safest(values, backsUpSooner), true
}
