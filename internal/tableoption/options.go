package tableoption

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The option names, which are also the names of the `firn export` flags.
const (
	Schema          = "schema"
	Mode            = "mode"
	PartitionBy     = "partition-by"
	Deletes         = "deletes"
	Types           = "types"
	Bytes           = "bytes"
	TimeOfDay       = "time-of-day"
	Compression     = "compression"
	Maintain        = "maintain"
	Properties      = "properties"
	TypeChanges     = "type-changes"
	RewriteMaxBytes = "rewrite-max-bytes"
	FillDefaults    = "fill-defaults"
	MaxMisfits      = "max-misfits"
	Exclude         = "exclude"
)

// Option is an option of an exported table, available both as a `firn export` flag and as a topic setting. If it is not
// set, an existing table keeps its current value, except that the topic settings for Schema and Mode default to
// Initial.
type Option struct {
	Name    string
	Initial string // the default for a new table; may be empty
	Help    string // starts in lower case; `quoted` text names the flag's value
	// An option has either Choices or Check.
	Choices []string
	Check   func(value string) error
	// List is true if the value is a comma-separated list, in which case the flag may be repeated.
	List bool
}

func booleans() []string { return []string{"true", "false"} }

// All returns the options.
func All() []Option {
	return []Option{{
		Name: Schema, Initial: "raw", Choices: []string{"raw", "infer", "connect", "registry"},
		Help: "infer creates typed columns from JSON values, connect from the schemas in Kafka Connect's JSON, and " +
			"registry from Avro, Protobuf or JSON Schema in a schema registry",
	}, {
		Name: Mode, Initial: "append", Choices: []string{"append", "upsert", "debezium"},
		Help: "in an Iceberg table, upsert keeps the newest row of each key, and debezium applies change events",
	}, {
		Name: PartitionBy, Initial: None, Check: checkWith(ParsePartitioning),
		Help: "day for the UTC day of the record's timestamp, or in an Iceberg table a list of FIELD, " +
			"year(FIELD), month(FIELD), day(FIELD), hour(FIELD), bucket(N,FIELD) and truncate(N,FIELD)",
	}, {
		Name: Deletes, Initial: "position", Choices: []string{"position", "rewrite"},
		Help: "whether upserts write position delete files, or rewrite the data files",
	}, {
		Name: Types, Check: checkWith(ParseTypes), List: true,
		Help: "`FIELD=TYPE`,… sets the type of a new inferred column, and converts other values to it if that is exact: " +
			typeNames,
	}, {
		Name: Bytes, Choices: []string{"text", "binary"},
		Help: "the type of keys and raw values, which the first records decide otherwise; binary leaves keys with a " +
			"schema id unchanged",
	}, {
		Name: TimeOfDay, Initial: "text", Choices: []string{"time", "text"},
		Help: "the column type for time-of-day fields; Spark cannot read a table that has the type time",
	}, {
		Name: Compression, Initial: "zstd", Choices: []string{"zstd", "snappy", "gzip", "none"},
		Help: "compression codec of the files",
	}, {
		Name: Maintain, Initial: "true", Choices: booleans(),
		Help: "merge an Iceberg table's small files and expire its old snapshots after a commit",
	}, {
		Name: Properties, Check: checkWith(ParseProperties), List: true,
		Help: "`NAME=VALUE`,… sets properties of an Iceberg table, such as history.expire.max-snapshot-age-ms; NAME= " +
			"removes one",
	}, {
		Name: FillDefaults, Initial: "true", Choices: booleans(),
		Help: "in mode debezium, give earlier rows the default of a column that the source table gains",
	}, {
		Name: TypeChanges, Initial: "rewrite", Choices: []string{"rewrite", "add", "other"},
		Help: "when values outgrow a column of an Iceberg table: rewrite the column with a wider type, add a column, or " +
			"leave them in the column other",
	}, {
		Name: RewriteMaxBytes, Initial: "10737418240", Check: atLeast(0),
		Help: "the most `BYTES` of data files that a type change or a repair may rewrite",
	}, {
		Name: MaxMisfits, Initial: "0", Check: atLeast(-1),
		Help: "accept `N` misfits, which are missing values, changes and records, before reporting the table as " +
			"incomplete; -1 accepts any number",
	}, {
		Name: Exclude, Check: checkWith(ParseExclusions), List: true,
		Help: "`FIELD`,… leaves fields of the values out of a new table, such as email or items[].card; write FIELD? if " +
			"the first records may lack it",
	}}
}

func atLeast(least int64) func(string) error {
	return func(value string) error {
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < least {
			return fmt.Errorf("use an integer of at least %d", least)
		}
		return nil
	}
}

func checkWith[T any](parse func(string) (T, error)) func(string) error {
	return func(value string) error {
		_, err := parse(value)
		return err
	}
}

// Setting returns the name of the option's topic setting.
func (o Option) Setting() string { return "firn.export." + strings.ReplaceAll(o.Name, "-", ".") }

// IsBoolean reports whether the option's values are true and false, so that its flag can be given without a value.
func (o Option) IsBoolean() bool { return slices.Equal(o.Choices, booleans()) }

// Validate returns an error if value is invalid for the option.
func (o Option) Validate(value string) error {
	if o.Check != nil {
		return o.Check(value)
	}
	if !slices.Contains(o.Choices, value) {
		return fmt.Errorf("use one of %s", strings.Join(o.Choices, ", "))
	}
	return nil
}
