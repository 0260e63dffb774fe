package settings

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/storeurl"
	"github.com/firnlog/firn/internal/tableoption"
)

// The topic settings that make the cluster export a topic to an Iceberg table.
const (
	ExportTable       = Prefix + "export.table"
	ExportSchema      = Prefix + "export.schema"
	ExportMode        = Prefix + "export.mode"
	ExportPartitionBy = Prefix + "export.partition.by"
	ExportIntervalMs  = Prefix + "export.interval.ms"
)

// ExportContext is the topic setting that names the schema registry context in which its table looks up schema ids.
const ExportContext = Prefix + "export.schema.context"

// The broker settings that specify the warehouse and the catalog of exported tables.
const (
	ExportWarehouse = Prefix + "export.warehouse"
	ExportCatalog   = Prefix + "export.catalog"
)

// ExportPaused is the dynamic cluster-wide setting that stops all writes to exported tables. ResumeExports is the
// command that removes it.
const (
	ExportPaused  = Prefix + "export.paused"
	ResumeExports = "firn broker config --delete " + ExportPaused
)

// ExportsPaused reports whether the dynamic cluster-wide settings pause all exported tables.
func ExportsPaused(cluster map[string]string) bool {
	paused, _ := ParseBool(cluster[ExportPaused])
	return paused
}

// maxTableName limits the length of a namespace or table name. Each becomes a directory name, which file systems limit
// to 255 bytes.
const maxTableName = 255

func topicExportRows() []row {
	rows := []row{
		{ExportTable, String, "", ClusterWide, tableName, Acts,
			"NAMESPACE.TABLE of an Iceberg table that the cluster keeps current with the topic's records; empty for none. " +
				"Setting it also requires Read on the topic."},
		{ExportIntervalMs, Int, "60000", ClusterWide, atLeast(1000), Acts,
			"Milliseconds between two exports to the table, at least 1000. Each one with new records commits a snapshot."},
		{ExportContext, String, "", ClusterWide, contextName, Acts,
			"The schema registry context in which the table looks up schema ids, such as .eu, or . for the default context. " +
				"If it is empty, the topic's subjects decide, and an ambiguous id stops the table."},
	}
	for _, option := range tableoption.All() {
		rows = append(rows, optionRow(option))
	}
	return rows
}

func optionRow(option tableoption.Option) row {
	r := row{option.Setting(), String, option.Initial, ClusterWide, option.Validate, Acts,
		"As firn export --" + strings.TrimSpace(option.Name+" "+strings.Join(option.Choices, "|")) + ": " +
			strings.ReplaceAll(option.Help, "`", "") + "."}
	if name := option.Setting(); name == ExportSchema || name == ExportMode || name == ExportPartitionBy {
		return r
	}
	r.standard, r.doc = "", r.doc+" Empty keeps what the table has"
	if option.Initial != "" {
		r.doc += ", initially " + option.Initial
	}
	r.doc += "."
	r.check = func(value string) error {
		if value == "" {
			return nil
		}
		return option.Validate(value)
	}
	return r
}

func exportRows() []row {
	return []row{
		{ExportWarehouse, String, "", ReadOnly, nil, Acts,
			"URL of the location of the tables that firn.export.table names, in the form of firn.object.store. A table is " +
				"at NAMESPACE/TABLE below it. Empty is lake/ in firn.object.store, or the catalog's choice."},
		{ExportPaused, Boolean, "false", ClusterWide, nil, Acts,
			"Whether the cluster writes to no managed table, not even for an erasure. Set by firn restore --drill, at run " +
				"time and cluster-wide only."},
		{ExportCatalog, String, "", ReadOnly, nil, Acts,
			"URL of an Iceberg REST catalog for the tables that firn.export.table names, or a file with its properties."},
	}
}

// IsTableName reports whether name is a valid namespace or table name: 1 to 255 lower-case letters, digits and
// underscores.
func IsTableName(name string) bool {
	return name != "" && len(name) <= maxTableName && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

func tableName(value string) error {
	if namespace, table, _ := strings.Cut(value, "."); value == "" || IsTableName(namespace) && IsTableName(table) {
		return nil
	}
	return fmt.Errorf("it must be NAMESPACE.TABLE, each of 1 to %d lower-case letters, digits and _", maxTableName)
}

func contextName(value string) error {
	if len(value) > maxTableName || strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r == ':' }) {
		return errors.New("it must be the name of a context, such as .eu, or . for the default context")
	}
	return nil
}

// ParseWarehouse validates firn.export.warehouse. Its errors do not quote the value, which may contain a password.
func ParseWarehouse(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	if u, err := storeurl.Parse(value); err == nil && u.Location() != "" {
		return value, nil
	}
	return "", fmt.Errorf("it must be %s, without credentials", storeurl.Forms())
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

// Export holds the settings for exporting a topic to an Iceberg table. It is the zero value if the topic is not
// exported.
type Export struct {
	Table        string // NAMESPACE.TABLE
	Schema, Mode string
	// Encoded holds the table options that are set, other than Schema and Mode. It is a URL query string instead of a map,
	// so that Export is comparable.
	Encoded  string
	Interval time.Duration
	// SchemaContext is the name of the schema registry context, or "" if none is named.
	SchemaContext string
}

// Upserts reports whether the table holds only the newest row of each key.
func (e Export) Upserts() bool { return e.Mode == "upsert" || e.Mode == "debezium" }

// Options returns the values of the table's options by their names in tableoption. Apart from schema and mode, it omits
// unset options, for which the table keeps its current values.
func (e Export) Options() map[string]string {
	options := map[string]string{tableoption.Schema: e.Schema, tableoption.Mode: e.Mode}
	query, _ := url.ParseQuery(e.Encoded) // cannot fail: ExportOf encoded the query
	for name := range query {
		options[name] = query.Get(name)
	}
	return options
}

// ExportOf returns the export settings of a topic with the given overrides.
func ExportOf(overrides map[string]string) Export {
	table := strings.TrimSpace(overrides[ExportTable])
	if table == "" {
		return Export{}
	}
	value := func(name string) string { return strings.TrimSpace(topicValue(name, overrides, NoBroker)) }
	ms, _ := ParseLong(value(ExportIntervalMs)) // validated when it was set
	query := url.Values{}
	for _, option := range tableoption.All() {
		name := option.Setting()
		if set := strings.TrimSpace(overrides[name]); set != "" && name != ExportSchema && name != ExportMode {
			query.Set(option.Name, set)
		}
	}
	return Export{
		Table: table, Schema: value(ExportSchema), Mode: value(ExportMode), Encoded: query.Encode(),
		Interval: time.Duration(ms) * time.Millisecond, SchemaContext: value(ExportContext),
	}
}

// DecodesKeys reports whether the export may decode record keys, so that the table's keys differ from the bytes in the
// topic.
func (e Export) DecodesKeys() bool {
	return e.Schema == "registry" || e.Schema == "connect" || e.Mode == "debezium"
}

// Check returns an error if the export settings contradict each other, or if the cluster has more than one node but no
// shared location for tables is configured.
func (e Export) Check(broker BrokerLookup, nodes int) error {
	isSet := func(name string) bool {
		value, explicit := broker(name)
		return explicit && value != ""
	}
	switch options := e.Options(); {
	case options[tableoption.Deletes] != "" && e.Mode == "append":
		return invalid("firn.export.deletes requires %s=upsert or debezium", ExportMode)
	case options[tableoption.Types] != "" && e.Schema != "infer":
		return invalid("firn.export.types requires %s=infer", ExportSchema)
	case options[tableoption.Exclude] != "" && e.Schema == "raw":
		return invalid("firn.export.exclude requires %s=infer, connect or registry", ExportSchema)
	case e.Mode == "debezium" && e.Schema == "raw":
		return invalid("%s=debezium requires %s=connect, registry or infer", ExportMode, ExportSchema)
	case nodes > 1 && !isSet("firn.object.store") && !isSet(ExportWarehouse) && !isSet(ExportCatalog):
		return invalid("%s requires a warehouse that all %d nodes of this cluster share: set firn.object.store, %s or %s "+
			"on each and do a rolling restart", ExportTable, nodes, ExportWarehouse, ExportCatalog)
	}
	return nil
}
