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

// typeNames lists the types of ParseTypes for messages.
const typeNames = "boolean, long, double, decimal(DIGITS,SCALE), date, timestamp, text or json"

// maxDecimalDigits is the highest precision of a decimal in Iceberg.
const maxDecimalDigits = 38

// ParseTypes parses a list of FIELD=TYPE into a map from field to type. The types are converted to the names that
// package table/columns uses, and a decimal has the form decimal(12,2).
func ParseTypes(list string) (map[string]string, error) {
	types := map[string]string{}
	all, err := items(list)
	for i := 0; i < len(all); i++ {
		item := all[i]
		at := strings.LastIndexByte(item, '=')
		if name := item[at+1:]; strings.Contains(name, "(") && !strings.Contains(name, ")") && i+1 < len(all) {
			i++ // the comma of a decimal does not end the item
			item += "," + all[i]
		}
		field := strings.TrimSpace(item[:max(at, 0)])
		kind, invalid := parseType(item[at+1:])
		switch {
		case invalid != nil:
			return nil, fmt.Errorf("%q: %w", item, invalid)
		case field == "" || kind == "":
			return nil, fmt.Errorf("%q is not FIELD=TYPE with the type %s", item, typeNames)
		case cmp.Or(types[field], kind) != kind:
			return nil, fmt.Errorf("field %s has two types", field)
		}
		types[field] = kind
	}
	return types, err
}

// parseType returns the canonical name of a type, or "" if it is unknown.
func parseType(name string) (string, error) {
	switch name = strings.ToLower(strings.TrimSpace(name)); name {
	case "boolean", "long", "double", "date", "timestamp", "string", "json":
		return name, nil
	case "text": // text and number are the names in `firn import`
		return "string", nil
	case "number":
		return "double", nil
	}
	if !strings.HasPrefix(name, "decimal") {
		return "", nil
	}
	name = strings.ReplaceAll(name, " ", "")
	if _, _, valid := ParseDecimal(name); !valid {
		return "", fmt.Errorf("write decimal(DIGITS,SCALE), such as decimal(12,2), with 1 to %d digits in all, of which "+
			"SCALE follow the point", maxDecimalDigits)
	}
	return name, nil
}

// ParseDecimal parses a decimal type as ParseTypes returns it.
func ParseDecimal(name string) (precision, scale int, valid bool) {
	const format = "decimal(%d,%d)"
	_, err := fmt.Sscanf(name, format, &precision, &scale)
	return precision, scale, err == nil && name == fmt.Sprintf(format, precision, scale) &&
		0 <= scale && max(scale, 1) <= precision && precision <= maxDecimalDigits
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
