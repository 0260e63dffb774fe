package settings

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// The topic settings of a table that the cluster maintains. They require feature level 4.
const (
	ExportTable       = Prefix + "export.table"
	ExportSchema      = Prefix + "export.schema"
	ExportMode        = Prefix + "export.mode"
	ExportPartitionBy = Prefix + "export.partition.by"
	ExportIntervalMs  = Prefix + "export.interval.ms"
)

// The broker settings that say where such tables are.
const (
	ExportWarehouse = Prefix + "export.warehouse"
	ExportCatalog   = Prefix + "export.catalog"
)

const (
	// exportLevel is command.Level4, which this package cannot import.
	exportLevel = 4
	// maxTableName is the longest name of a directory.
	maxTableName = 255
)

func topicExportRows() []row {
	return []row{
		{ExportTable, String, "", ClusterWide, tableName, Acts,
			"NAMESPACE.TABLE of an Iceberg table that the cluster keeps current with the topic's records; empty for none. " +
				"Setting it also requires Read on the topic. Requires feature level 4."},
		{ExportSchema, String, "raw", ClusterWide, oneOf("raw", "infer", "connect", "registry"), Acts,
			"The source of the table's columns: raw, infer, connect or registry, as with firn export --schema."},
		{ExportMode, String, "append", ClusterWide, oneOf("append", "upsert", "debezium"), Acts,
			"How records change the table: append, upsert or debezium, as with firn export --mode."},
		{ExportPartitionBy, String, "none", ClusterWide, oneOf("none", "day"), Acts,
			"The table's partitioning: none, or day for the UTC day of each record's timestamp."},
		{ExportIntervalMs, Int, "60000", ClusterWide, atLeast(1000), Acts,
			"Milliseconds between two exports to the table, at least 1000. Each one with new records commits a snapshot."},
	}
}

func exportRows() []row {
	return []row{
		{ExportWarehouse, String, "", ReadOnly, nil, Acts,
			"URL of the location of the tables that firn.export.table names, in the form of firn.object.store. A table is " +
				"at NAMESPACE/TABLE below it. Empty is lake/ in firn.object.store, or the catalog's choice."},
		{ExportCatalog, String, "", ReadOnly, nil, Acts,
			"URL of an Iceberg REST catalog for the tables that firn.export.table names, or a file with its properties."},
	}
}

// IsTableName reports whether a text can be the name of a namespace or of a table in it.
func IsTableName(name string) bool {
	return name != "" && len(name) <= maxTableName && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

func tableName(value string) error {
	if namespace, table, _ := strings.Cut(value, "."); value == "" || IsTableName(namespace) && IsTableName(table) {
		return nil
	}
	return fmt.Errorf("it must be NAMESPACE.TABLE, each of 1 to %d lower-case letters, digits and _", maxTableName)
}

// ParseWarehouse validates firn.export.warehouse. Its errors do not repeat the value, which may have a password.
func ParseWarehouse(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	switch u, err := url.Parse(value); {
	case err != nil || u.User != nil:
	case (u.Scheme == "s3" || u.Scheme == "minio") && u.Host != "", u.Scheme == "file" && u.Host == "" && u.Path != "":
		return value, nil
	}
	return "", errors.New("it must be s3://BUCKET/PREFIX, minio://BUCKET/PREFIX or file:///DIRECTORY, without credentials")
}

// ParseCatalog validates firn.export.catalog.
func ParseCatalog(value string) (string, error) {
	scheme, rest, isURL := strings.Cut(value, "://")
	if isURL && (scheme != "http" && scheme != "https" || strings.Contains(rest, "@")) {
		return "", errors.New("it must be the http:// or https:// URL of a REST catalog, or the name of a properties " +
			"file; credentials belong in that file")
	}
	return value, nil
}

// Export describes the table of a topic. It is zero for a topic without one.
type Export struct {
	Table                     string // NAMESPACE.TABLE
	Schema, Mode, PartitionBy string
	Interval                  time.Duration
}

// ExportOf returns the table of a topic with these overrides.
func ExportOf(overrides map[string]string) Export {
	table := strings.TrimSpace(overrides[ExportTable])
	if table == "" {
		return Export{}
	}
	value := func(name string) string { return strings.TrimSpace(topicValue(name, overrides, NoBroker)) }
	ms, _ := ParseLong(value(ExportIntervalMs)) // validated when it was set
	return Export{
		Table: table, Schema: value(ExportSchema), Mode: value(ExportMode), PartitionBy: value(ExportPartitionBy),
		Interval: time.Duration(ms) * time.Millisecond,
	}
}

// DecodesKeys reports whether the table may store keys in another form than the topic.
func (e Export) DecodesKeys() bool {
	return e.Schema == "registry" || e.Schema == "connect" || e.Mode == "debezium"
}

// Check rejects a table whose settings contradict each other, or for which a cluster of some nodes has no location.
func (e Export) Check(broker BrokerLookup, nodes int) error {
	isSet := func(name string) bool {
		value, explicit := broker(name)
		return explicit && value != ""
	}
	switch {
	case e.Mode != "append" && e.PartitionBy != "none":
		return invalid("%s=%s requires %s=none: a key's new row may be of another day", ExportMode, e.Mode, ExportPartitionBy)
	case e.Mode == "debezium" && e.Schema == "raw":
		return invalid("%s=debezium requires %s=connect, registry or infer", ExportMode, ExportSchema)
	case nodes > 1 && !isSet("firn.object.store") && !isSet(ExportWarehouse) && !isSet(ExportCatalog):
		return invalid("%s requires a warehouse that all %d nodes of this cluster share: set firn.object.store, %s or %s "+
			"on each and do a rolling restart", ExportTable, nodes, ExportWarehouse, ExportCatalog)
	}
	return nil
}
