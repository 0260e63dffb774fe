package demo

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/query/where"
)

// The demo's last question: when was this aircraft more than an hour late?
const (
	findKey    = "N730MQ"
	findWhere  = "departure_delay_min > 60"
	findFields = "record.time,from,to,departure_delay_min"
)

// find prints a command that finds records by their fields, and evaluates it as `firn consume` does.
func (s *show) find(ctx context.Context, node Node) error {
	query := where.New(where.Options{})
	if err := query.SetExpression(findWhere); err != nil {
		return err
	}
	if err := query.SetFields(findFields); err != nil {
		return err
	}
	var rows []byte
	output := query.CSVOutput(false)
	err := readRange(ctx, node, 0, int64(len(s.events)), func(offset int64, record *kgo.Record) error {
		if diff := difference(offset, s.events[offset], record); diff != "" {
			return fmt.Errorf("consumed record differs from the produced one: %s", diff)
		}
		if string(record.Key) != findKey {
			return nil
		}
		matches, err := query.Match(record)
		if matches {
			rows, err = output(rows, nil, record)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("find records: %w", err)
	}
	s.display.say("Found the flights on which aircraft %s left more than an hour late, as this command does:\n"+
		"  firn consume %s --key %[1]s --where '%[3]s' -f csv \\\n    --fields %s\n  %s", findKey, topic, findWhere,
		findFields, strings.ReplaceAll(strings.TrimSpace(string(rows)), "\n", "\n  "))
	return nil
}
