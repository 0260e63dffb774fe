package settings

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/firnlog/firn/internal/human"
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
		n, err = human.ParseDurationIn(value, unit)
	case isSize(name):
		kind = "size"
		n, err = human.ParseBytes(value)
	default:
		return value, nil
	}
	if err != nil {
		return "", fmt.Errorf("%s is not a valid %s: %w", value, kind, err)
	}
	return strconv.FormatInt(n, 10), nil
}

// PlainNumbers applies PlainNumber to each of the values, which are keyed by setting name.
func PlainNumbers(values map[string]string) error {
	for name, value := range values {
		plain, err := PlainNumber(name, value)
		if err != nil {
			return invalid("%s: %v", name, err)
		}
		values[name] = plain
	}
	return nil
}

// Typed is PlainNumber for a value that a person has typed. It also rejects a retention that looks like seconds.
func Typed(name, value string) (string, error) {
	value = strings.TrimSpace(value)
	plain, err := PlainNumber(name, value)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return plain, checkNotSeconds(name, value)
}

// checkNotSeconds rejects a retention without a unit that was probably given in seconds: read as seconds it is a whole
// number of days, but read as milliseconds not even a whole number of minutes.
func checkNotSeconds(name, value string) error {
	const daySeconds, minuteMs = 86_400, 60_000
	n, err := strconv.ParseInt(value, 10, 64)
	if !strings.HasSuffix(name, "retention.ms") || err != nil || n <= 0 || n%daySeconds != 0 || n%minuteMs == 0 {
		return nil
	}
	return fmt.Errorf("%s is in milliseconds, so %d is only %s: write %dd, or %[2]dms if you mean that", name, n,
		human.Age(n), n/daySeconds)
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
