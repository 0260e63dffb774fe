package settings

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Validate checks the type and range of a value. Its error names the setting, the value and what is allowed.
func (s Setting) Validate(value string) error {
	value = strings.TrimSpace(value)
	err := checkType(s.Type, value)
	if err == nil && s.Check != nil {
		err = s.Check(value)
	}
	if err == nil {
		return nil
	}
	shown := strconv.Quote(value)
	if s.Sensitive {
		shown = "[hidden]"
	}
	return fmt.Errorf("invalid value %s for %s: %w%s", shown, s.Name, err, WithoutQuotes(value))
}

// InQuotes reports whether a value is enclosed in single or double quotes. That is usually a mistake: a shell removes
// quotes, but in other configuration sources they are part of the value.
func InQuotes(value string) bool {
	value = strings.TrimSpace(value)
	return len(value) > 1 && (value[0] == '"' || value[0] == '\'') && value[len(value)-1] == value[0]
}

// WithoutQuotes returns a hint to append to the error for an invalid quoted value, or "" if the value is not quoted.
func WithoutQuotes(value string) string {
	if InQuotes(value) {
		return "; remove the quotes, which are part of the value"
	}
	return ""
}

func checkType(kind Type, value string) error {
	var err error
	switch kind {
	case Boolean:
		_, err = ParseBool(value)
	case Int:
		_, err = parseInt(value, 32, "INT")
	case Short:
		_, err = parseInt(value, 16, "SHORT")
	case Long:
		_, err = parseInt(value, 64, "LONG")
	case Double:
		_, err = ParseDouble(value)
	case List:
		if slices.Contains(ParseList(value), "") {
			err = fmt.Errorf("the list must not have an empty entry")
		}
	}
	return err
}

func parseInt(value string, bits int, kind string) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, bits)
	if err != nil {
		limit := int64(math.MaxInt64) >> (64 - bits)
		return 0, fmt.Errorf("must be a whole number of type %s (%d to %d)", kind, -limit-1, limit)
	}
	return n, nil
}

// ParseBool parses "true" or "false", ignoring case and surrounding white space, as Kafka does. It rejects all other
// values.
func ParseBool(value string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("must be true or false")
}

// ParseInt parses a value of Kafka's config type INT.
func ParseInt(value string) (int32, error) {
	n, err := parseInt(value, 32, "INT")
	return int32(n), err
}

// ParseLong parses a value of Kafka's config type LONG.
func ParseLong(value string) (int64, error) { return parseInt(value, 64, "LONG") }

// ParseDouble parses a value of Kafka's config type DOUBLE. It rejects NaN.
func ParseDouble(value string) (float64, error) {
	n, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
	if err != nil || math.IsNaN(n) {
		return 0, fmt.Errorf("must be a number")
	}
	return n, nil
}

// ParseList parses a comma-separated list as Kafka does, trimming white space around entries and dropping duplicates.
// The empty string yields an empty list.
func ParseList(value string) []string {
	value = strings.TrimSpace(value)
	if value == "" {
		return nil
	}
	var entries []string
	for entry := range strings.SplitSeq(value, ",") {
		if entry = strings.TrimSpace(entry); !slices.Contains(entries, entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// atLeast returns a validator that accepts integers greater than or equal to low.
func atLeast(low int64) func(string) error {
	return func(value string) error {
		if n, err := ParseLong(value); err != nil || n < low {
			return fmt.Errorf("must be at least %d", low)
		}
		return nil
	}
}

// between returns a validator that accepts integers in [low, high].
func between(low, high int64) func(string) error {
	return func(value string) error {
		if n, err := ParseLong(value); err != nil || n < low || n > high {
			return fmt.Errorf("must be between %d and %d", low, high)
		}
		return nil
	}
}

// fraction returns a validator that accepts real numbers in [0, high].
func fraction(high float64) func(string) error {
	return func(value string) error {
		if n, err := ParseDouble(value); err != nil || !(n >= 0 && n <= high) {
			return fmt.Errorf("must be between 0 and %g", high)
		}
		return nil
	}
}

// part validates a load factor, which must be in [LeastPart, 1].
func part(value string) error {
	if n, err := ParseDouble(value); err != nil || n < LeastPart || n > 1 {
		return fmt.Errorf("must be between %g and 1", LeastPart)
	}
	return nil
}

// LeastPart is the minimum load factor of the log cleaner's offset map. With a lower one, the map would be so small
// that each cleaning pass rewrote a log to deduplicate only a few keys.
const LeastPart = 0.01

// oneOf returns a validator that accepts any one of the given words, matching case.
func oneOf(words ...string) func(string) error {
	return func(value string) error {
		if !slices.Contains(words, value) {
			return fmt.Errorf("must be one of %s", strings.Join(words, ", "))
		}
		return nil
	}
}

// oneOfAnyCase is like oneOf, but ignores case.
func oneOfAnyCase(words ...string) func(string) error {
	return func(value string) error {
		if !slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(word, value) }) {
			return fmt.Errorf("must be one of %s", strings.Join(words, ", "))
		}
		return nil
	}
}

// listOf returns a validator that accepts a possibly empty list whose entries are among the given words.
func listOf(words ...string) func(string) error {
	return func(value string) error {
		for _, entry := range ParseList(value) {
			if !slices.Contains(words, entry) {
				return fmt.Errorf("each entry must be one of %s", strings.Join(words, ", "))
			}
		}
		return nil
	}
}

// someOf is like listOf, but rejects an empty list.
func someOf(words ...string) func(string) error {
	return func(value string) error {
		if len(ParseList(value)) == 0 {
			return fmt.Errorf("must have at least one of %s", strings.Join(words, ", "))
		}
		return listOf(words...)(value)
	}
}

func notEmpty(value string) error {
	if value == "" {
		return fmt.Errorf("must not be empty")
	}
	return nil
}

// hostNames validates a list of host names with optional ports. It rejects URLs, wildcards and spaces.
func hostNames(value string) error {
	if strings.ContainsAny(value, "/* ") {
		return fmt.Errorf("must be host names, without http:// and without *")
	}
	return nil
}

// rollMs validates a segment roll interval: at least one second, or -1 for never. A shorter interval could create
// single-record segments.
func rollMs(value string) error {
	if n, err := ParseLong(value); err != nil || n != -1 && n < 1000 {
		return fmt.Errorf("must be at least 1000, or -1")
	}
	return nil
}

// gzipLevel allows zlib's levels: 1 to 9, and −1 for its default.
func gzipLevel(value string) error {
	if n, err := ParseLong(value); err != nil || n != -1 && (n < 1 || n > 9) {
		return fmt.Errorf("must be between 1 and 9, or -1")
	}
	return nil
}

// throttledReplicas accepts "*" or a possibly empty list of PARTITION:BROKER pairs.
func throttledReplicas(value string) error {
	entries := ParseList(value)
	if len(entries) == 1 && entries[0] == "*" {
		return nil
	}
	for _, entry := range entries {
		partition, broker, found := strings.Cut(entry, ":")
		_, err1 := strconv.ParseUint(partition, 10, 31)
		_, err2 := strconv.ParseUint(broker, 10, 31)
		if !found || err1 != nil || err2 != nil {
			return fmt.Errorf("must be * or a list [partitionId]:[brokerId],[partitionId]:[brokerId],...")
		}
	}
	return nil
}

// connectionOverrides allows a list of ADDRESS:COUNT, as ParseConnectionOverrides reads it.
func connectionOverrides(value string) error {
	_, err := ParseConnectionOverrides(value)
	return err
}

// ParseConnectionOverrides parses max.connections.per.ip.overrides into a map from address to connection limit.
func ParseConnectionOverrides(value string) (map[string]int, error) {
	limits := map[string]int{}
	for _, entry := range ParseList(value) {
		colon := strings.LastIndexByte(entry, ':')
		if colon < 1 {
			return nil, fmt.Errorf("must be a list ADDRESS:COUNT,ADDRESS:COUNT,...")
		}
		count, err := ParseInt(entry[colon+1:])
		if err != nil || count < 0 {
			return nil, fmt.Errorf("the number of connections in %s must be at least 0", entry)
		}
		limits[strings.Trim(strings.TrimSpace(entry[:colon]), "[]")] = int(count)
	}
	return limits, nil
}
