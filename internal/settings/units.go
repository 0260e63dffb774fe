package settings

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/units"
)

// withUnit matches a value that starts with a number and has a letter.
var withUnit = regexp.MustCompile(`^\+?\.?\d.*\pL`)

// PlainNumber converts a time or size with a unit to the number that Kafka's clients and older releases expect. The
// setting's name decides which units apply, and an unknown unit is an error. Values without a unit, and those of other
// kinds of settings, are returned unchanged for Validate to check.
func PlainNumber(name, value string) (string, error) {
	if !withUnit.MatchString(value) {
		return value, nil
	}
	if setting, _ := LookupBroker(name); setting.Type == Double && checkType(Double, value) == nil { // such as 1.0E7
		return value, nil
	}
	var n int64
	var err error
	kind := "time"
	switch unit := timeUnitOf(name); {
	case unit != 0:
		n, err = units.Count(value, unit)
	case isSize(name):
		kind = "size"
		n, err = units.Bytes(value)
	default:
		return value, nil
	}
	if err != nil {
		return "", fmt.Errorf("%s is not a valid %s: %w", value, kind, err)
	}
	return strconv.FormatInt(n, 10), nil
}

// timeUnitOf returns the unit of a setting that is a time, and otherwise 0.
func timeUnitOf(name string) time.Duration {
	switch name[strings.LastIndexByte(name, '.')+1:] {
	case "ms", "millis":
		return time.Millisecond
	case "seconds", "secs":
		return time.Second
	case "minutes":
		return time.Minute
	case "hours":
		return time.Hour
	}
	return 0
}

func isSize(name string) bool {
	return strings.Contains(name, ".bytes") || strings.HasSuffix(name, ".buffer.size") ||
		strings.HasSuffix(name, ".receive.size") || strings.HasSuffix(name, ".throttled.rate")
}

// IsNumber reports whether values of the type are numbers.
func (t Type) IsNumber() bool { return t == Int || t == Short || t == Long || t == Double }
