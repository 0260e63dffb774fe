package config

import (
	"fmt"
	"math"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/compaction"
	"github.com/firnlog/firn/internal/settings"
)

// row maps a setting to its Config field. An invalid value leaves the field unchanged.
type row struct {
	name string
	set  func(text string) error
}

// into returns a setter that parses a value into field.
func into[T any](field *T, parse func(text string) (T, error)) func(text string) error {
	return func(text string) error {
		value, err := parse(text)
		if err == nil {
			*field = value
		}
		return err
	}
}

// cleanerThreads returns the setter for log.cleaner.threads. It also disables the extra standby worker that the cleaner
// has by default.
func cleanerThreads(cleaner *compaction.Config) func(text string) error {
	return func(text string) error {
		threads, err := integer[int](text)
		if err == nil {
			cleaner.Threads, cleaner.Standby = threads, false
		}
		return err
	}
}

func text[T ~string](text string) (T, error) { return T(text), nil }

func list(text string) ([]string, error) { return settings.ParseList(text), nil }

func integer[T ~int | ~int16 | ~int32](text string) (T, error) {
	number, err := settings.ParseInt(text)
	return T(number), err
}

func atLeastOne(text string) (int32, error) {
	number, err := settings.ParseInt(text)
	return max(number, 1), err
}

// count parses a replica count, which must be a positive int16.
func count(text string) (int16, error) {
	number, err := settings.ParseInt(text)
	if err == nil && (number < 1 || number > math.MaxInt16) {
		err = fmt.Errorf("must be between 1 and %d", math.MaxInt16)
	}
	return int16(number), err
}

// codec parses a numeric compression codec id.
func codec(text string) (record.Codec, error) {
	number, err := settings.ParseInt(text)
	codec := record.Codec(number)
	if err == nil && (int32(codec) != number || !codec.Known()) {
		err = fmt.Errorf("must be a codec id from 0 (none) to 4 (zstd), not %d", number)
	}
	return codec, err
}

// longest is "never" as a duration: about a century, which can still be added to a time.
const longest = 100 * 365 * 24 * time.Hour

func milliseconds(text string) (time.Duration, error) {
	number, err := settings.ParseLong(text)
	if number > longest.Milliseconds() {
		return longest, err
	}
	return time.Duration(number) * time.Millisecond, err
}

func seconds(text string) (time.Duration, error) {
	number, err := settings.ParseLong(text)
	return time.Duration(min(number, int64(longest/time.Second))) * time.Second, err
}

func minutes(text string) (time.Duration, error) {
	number, err := settings.ParseLong(text)
	return time.Duration(min(number, int64(longest/time.Minute))) * time.Minute, err
}

// within returns a parser for milliseconds that clamps the value to the bounds.
func within(lowest, highest time.Duration) func(text string) (time.Duration, error) {
	return func(text string) (time.Duration, error) {
		value, err := milliseconds(text)
		return min(max(value, lowest), highest), err
	}
}

// orNever parses milliseconds. As in Kafka, −1 means no limit.
func orNever(text string) (time.Duration, error) {
	value, err := milliseconds(text)
	if value < 0 {
		value = longest
	}
	return value, err
}

// orUnbounded parses a number of bytes. 0 and Kafka's −1 mean no limit.
func orUnbounded(text string) (int64, error) {
	number, err := settings.ParseLong(text)
	if number <= 0 {
		number = math.MaxInt64
	}
	return number, err
}

// rate parses bytes per second. It maps math.MaxInt64, Kafka's "no limit", to 0.
func rate(text string) (int64, error) {
	number, err := settings.ParseLong(text)
	if number == math.MaxInt64 {
		number = 0
	}
	return number, err
}

// loadFactor parses a fraction, and raises it to settings.LeastPart if it is lower. An earlier release accepted lower
// values, so they are not errors.
func loadFactor(text string) (float64, error) {
	number, err := settings.ParseDouble(text)
	return max(number, settings.LeastPart), err
}
