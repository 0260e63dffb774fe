package demo

import (
	"bytes"
	_ "embed" // for the events
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/sampledata"
)

// flights are the events; data/README.md names their source and licence.
//
//go:embed data/flights-2013-01.jsonl.gz
var flights []byte

// event is the record for one flight. Its key is the aircraft's tail number, or nil if unknown. Its timestamp is the
// flight's time, and its value is the JSON line from the data file.
type event struct {
	key       []byte
	value     []byte
	timestamp int64 // Unix milliseconds
}

// flight holds the fields of an event's JSON value that the demo uses.
type flight struct {
	Time           time.Time `json:"time"`
	Carrier        string    `json:"carrier"`
	Number         int       `json:"flight"`
	Tail           *string   `json:"tail"`
	From           string    `json:"from"`
	To             string    `json:"to"`
	DepartureDelay *float64  `json:"departure_delay_min"`
}

// Flights returns the events' values, as sample data for other commands.
func Flights() (sampledata.Events, error) { return sampledata.Read(bytes.NewReader(flights)) }

// loadEvents decompresses and parses the embedded flights, which are in timestamp order.
func loadEvents() ([]event, error) {
	values, err := Flights()
	if err != nil {
		return nil, err
	}
	return parseEvents(values)
}

func parseEvents(values sampledata.Events) ([]event, error) {
	var flown []event
	for _, value := range values {
		var parsed flight
		if err := json.Unmarshal(value, &parsed); err != nil {
			return nil, fmt.Errorf("event %d: %w", len(flown), err)
		}
		next := event{value: value, timestamp: parsed.Time.UnixMilli()}
		if parsed.Tail != nil {
			next.key = []byte(*parsed.Tail)
		}
		if len(flown) > 0 && next.timestamp < flown[len(flown)-1].timestamp {
			return nil, fmt.Errorf("event %d is earlier than the one before it", len(flown))
		}
		flown = append(flown, next)
	}
	return flown, nil
}

// bytesOf returns the total size of the events' keys and values.
func bytesOf(events []event) int64 {
	total := int64(0)
	for _, e := range events {
		total += int64(len(e.key) + len(e.value))
	}
	return total
}

// difference describes how a consumed record differs from want, the event produced at offset index. It returns "" if
// they match.
func difference(index int64, want event, got *kgo.Record) string {
	switch {
	case got.Offset != index:
		return fmt.Sprintf("got offset %d, expected %d", got.Offset, index)
	case (got.Key == nil) != (want.key == nil) || !bytes.Equal(got.Key, want.key):
		return fmt.Sprintf("offset %d has key %q, expected %q", index, got.Key, want.key)
	case got.Value == nil || !bytes.Equal(got.Value, want.value):
		return fmt.Sprintf("offset %d has value %q, expected %q", index, got.Value, want.value)
	case got.Timestamp.UnixMilli() != want.timestamp:
		return fmt.Sprintf("offset %d has timestamp %d, expected %d", index, got.Timestamp.UnixMilli(), want.timestamp)
	case len(got.Headers) != 0:
		return fmt.Sprintf("offset %d has %d headers, expected none", index, len(got.Headers))
	}
	return ""
}

// firstAt returns the offset of the first event at or after timestamp: the expected result of ListOffsets.
func firstAt(events []event, timestamp int64) int64 {
	low, high := 0, len(events)
	for low < high {
		if middle := (low + high) / 2; events[middle].timestamp < timestamp {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return int64(low)
}
