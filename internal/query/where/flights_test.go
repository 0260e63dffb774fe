package where

import (
	"bytes"
	"encoding/json"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/internal/sampledata"
)

// flights returns the records of `firn demo`.
func flights(t testing.TB) (all []*kgo.Record) {
	packed, err := os.ReadFile("../../../cmd/firn/demo/data/flights-2013-01.jsonl.gz")
	must(t, err)
	values, err := sampledata.Read(bytes.NewReader(packed))
	must(t, err)
	for _, value := range values {
		var flight struct {
			Time time.Time
			Tail *string
		}
		must(t, json.Unmarshal(value, &flight))
		record := &kgo.Record{Value: value, Timestamp: flight.Time}
		if flight.Tail != nil {
			record.Key = []byte(*flight.Tail)
		}
		all = append(all, record)
	}
	return all
}

// testdata/flights.py writes the counts.
func TestFiltersOverTheFlightsGiveTheCountsOfDuckDB(t *testing.T) {
	table, err := os.ReadFile("testdata/flights.tsv")
	must(t, err)
	all, lines := flights(t), strings.Split(strings.TrimSpace(string(table)), "\n")
	if len(lines) != 20 {
		t.Fatalf("there are %d filters", len(lines))
	}
	for _, line := range lines {
		want, expression, _ := strings.Cut(line, "\t")
		e, count := compiled(t, expression, Options{}), 0
		for _, record := range all {
			matches, err := e.Match(record)
			must(t, err)
			if matches {
				count++
			}
		}
		if strconv.Itoa(count) != want || len(e.Problems()) > 0 {
			t.Errorf("%s: %d, want %s; problems: %q", expression, count, want, e.Problems())
		}
	}
}

// One operation is one record of about 190 bytes.
func BenchmarkMatch(b *testing.B) {
	all := flights(b)
	for name, options := range map[string]Options{"command": {}, "broker": {Limits: new(budget).limits()}} {
		b.Run(name, func(b *testing.B) {
			e := compiled(b, `from == "JFK" && departure_delay_min > 60`, options)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if _, err := e.Match(all[i%len(all)]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
