package tableoption

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// MayBeAbsent is the suffix of an excluded field that a table's first records need not have.
const MayBeAbsent = "?"

// ParseExclusions parses a list of field paths, each optionally followed by MayBeAbsent. The result is sorted, and its
// paths lack the [] that may follow the name of a list.
func ParseExclusions(list string) ([]string, error) {
	fields, err := items(list)
	if err == nil && len(fields) == 0 {
		err = errors.New("name at least one field")
	}
	if err != nil {
		return nil, err
	}
	for i, item := range fields {
		fields[i] = strings.ReplaceAll(strings.TrimSpace(item), "[]", "")
		switch path := strings.ToLower(strings.TrimSuffix(fields[i], MayBeAbsent)); path {
		case "", "*":
			return nil, fmt.Errorf("%q is not a field, such as email or customer.phone", item)
		case "kafka_key", "kafka_partition", "kafka_offset", "kafka_timestamp", "kafka_headers":
			return nil, fmt.Errorf("%s cannot be excluded, because upserts and erasures identify rows by it: name fields "+
				"of the value", path)
		}
	}
	slices.Sort(fields)
	return slices.Compact(fields), nil
}
