package tableoption

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// items splits a list at commas and line breaks. As in CSV, an item that contains either must be in double quotes.
func items(list string) ([]string, error) {
	reader := csv.NewReader(strings.NewReader(list))
	reader.FieldsPerRecord, reader.TrimLeadingSpace = -1, true
	lines, err := reader.ReadAll()
	return slices.Concat(lines...), err
}

// ParseTypes parses a list of FIELD=TYPE into a map from field to type. The types are converted to the names that
// package table/columns uses.
func ParseTypes(list string) (map[string]string, error) {
	known := map[string]string{
		"boolean": "boolean", "long": "long", "double": "double", "timestamp": "timestamp", "string": "string",
		"json": "json", "text": "string", "number": "double", // text and number are the names in `firn import`
	}
	types := map[string]string{}
	all, err := items(list)
	for _, item := range all {
		at := strings.LastIndexByte(item, '=')
		field, kind := strings.TrimSpace(item[:max(at, 0)]), known[strings.ToLower(strings.TrimSpace(item[at+1:]))]
		switch {
		case field == "" || kind == "":
			return nil, fmt.Errorf("%q is not FIELD=TYPE with the type boolean, long, double, timestamp, text or json", item)
		case cmp.Or(types[field], kind) != kind:
			return nil, fmt.Errorf("field %s has two types", field)
		}
		types[field] = kind
	}
	return types, err
}

// ParseProperties parses a list of NAME=VALUE table properties. An empty value is kept in the result, and means that
// the property is to be removed.
func ParseProperties(list string) (map[string]string, error) {
	properties := map[string]string{}
	all, err := items(list)
	for _, item := range all {
		name, value, found := strings.Cut(item, "=")
		if name, value = strings.TrimSpace(name), strings.TrimSpace(value); !found || name == "" {
			return nil, fmt.Errorf(`%q is not NAME=VALUE; write an item with a comma as "NAME=A,B"`, item)
		}
		if before, repeated := properties[name]; repeated && before != value {
			return nil, fmt.Errorf("property %s has two values", name)
		}
		if err := checkProperty(name, value); err != nil {
			return nil, err
		}
		properties[name] = value
	}
	return properties, err
}

// checkProperty rejects reserved table properties and invalid values. It also rejects properties that could make a
// catalog or the table's readers access other locations or load code, because a user who may configure the topic is not
// necessarily authorized for that.
func checkProperty(name, value string) error {
	words := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return r == '.' || r == '-' })
	in := func(word, list string) bool { return slices.Contains(strings.Fields(list), word) }
	switch {
	case len(words) == 0 || in(words[0], "firn current default") ||
		in(name, "format-version uuid snapshot-count table_type metadata_location previous_metadata_location"):
		return fmt.Errorf("property %s is reserved for firn or Iceberg", name)
	case in(words[0], "s3 gcs adls adlfs oss hdfs hf client header encryption") ||
		in(words[len(words)-1], "path impl location uri token"):
		return fmt.Errorf("property %s configures access to the table's files: set it in the catalog or the engine", name)
	case value == "":
	case name == "gc.enabled" && !slices.Contains(booleans(), value):
		return fmt.Errorf("property %s must be true or false", name)
	case strings.HasPrefix(name, "history.expire."):
		if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < 1 {
			return fmt.Errorf("property %s must be a positive number", name)
		}
	}
	return nil
}
