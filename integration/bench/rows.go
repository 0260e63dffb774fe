//go:build linux

package main

import (
	"context"
	"fmt"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
)

// entry is a row and how it gets its figures.
type entry struct {
	report.Row
	run func(ctx context.Context, b *bench) (report.Result, error)
}

// table is all rows, in the order of the page.
func table() []entry {
	var all []entry
	for _, rows := range [][]entry{
		// These share one warm Kafka, which the others stop.
		produceRows(), steadyRows(), consumeRows(), shareRows(), endToEndRows(), clientRows(), rdkafkaRows(),
		coordinatorRows(),

		bareRows(), tlsRows(), resourceRows(), startRows(), localLogRows(), compactionRows(), tierRows(), packedRows(),
		indexRows(),
		deepRows(), flightsRows(), wideRows(), attachRows(), besideRows(), linkRows(),
		journalRows(), keyedRows(), replicatedRows(), // the last two share a warm cluster of Kafka
		backupRows(), failoverRows(), brokerRows(), scaleRows(), exportRows(), tableRows(),
	} {
		all = append(all, rows...)
	}
	return all
}

func entryOf(all []entry, name string) entry {
	for _, e := range all {
		if e.Name == name {
			return e
		}
	}
	return entry{}
}

func sizeName(bytes int) string {
	switch {
	case bytes >= 1<<20:
		return fmt.Sprintf("%dMiB", bytes>>20)
	case bytes >= 1<<10:
		return fmt.Sprintf("%dKiB", bytes>>10)
	}
	return fmt.Sprintf("%dB", bytes)
}

// produceLoad is a cell of the matrix.
type produceLoad struct {
	shape                 replay.Shape
	partitions            int
	acks                  replay.Acks
	class                 string
	connections, inFlight int
}

func (l produceLoad) name() string {
	name := fmt.Sprintf("produce-%s-%s-p%d-acks%s-%s", sizeName(l.shape.RecordBytes), sizeName(l.shape.RequestBytes),
		l.partitions, l.acks, l.shape.Codec)
	if l.class == "B" {
		name += "-fsync"
	}
	return name
}

// plainLoad has 1 KiB records and acks=1.
func plainLoad(requestBytes, partitions int, codec record.Codec) produceLoad {
	return produceLoad{
		shape:      replay.Shape{RecordBytes: 1 << 10, RequestBytes: requestBytes, Codec: codec},
		partitions: partitions, acks: replay.AcksLeader, class: "A", connections: min(partitions, 4), inFlight: 4,
	}
}

func (l produceLoad) what() string {
	return fmt.Sprintf("%s records, %s requests, partitions: %d (round-robin), acks=%s, compression: %s, connections: "+
		"%d with %d requests in flight", sizeName(l.shape.RecordBytes), sizeName(l.shape.RequestBytes), l.partitions, l.acks,
		l.shape.Codec, l.connections, l.inFlight)
}

// matrix is what can be asked for by name. Class B is with acks=all only: firn answers acks=1 before an fsync.
func matrix() []produceLoad {
	var loads []produceLoad
	for _, codec := range []record.Codec{record.None, record.LZ4, record.Zstd} {
		for _, recordBytes := range []int{100, 200, 1 << 10, 10 << 10} {
			for _, requestBytes := range []int{16 << 10, 128 << 10, 1 << 20} {
				for _, partitions := range []int{1, 16, 100} {
					load := produceLoad{
						shape:      replay.Shape{RecordBytes: recordBytes, RequestBytes: requestBytes, Codec: codec},
						partitions: partitions, acks: replay.AcksLeader, class: "A", connections: min(partitions, 4), inFlight: 4,
					}
					loads = append(loads, load)
					load.acks = replay.AcksAll
					loads = append(loads, load)
					load.class, load.connections = "B", 16
					if partitions == 100 {
						load.connections = 20 // a partition's requests stay on one connection
					}
					loads = append(loads, load)
				}
			}
		}
	}
	return loads
}

// produceGoals are the rows of the matrix that belong to each run, with their goals. Uncompressed loads have their
// goals in bareRows.
func produceGoals() map[string][]report.Goal {
	return map[string][]report.Goal{
		"produce-1KiB-1MiB-p1-acks1-none":           {},
		"produce-1KiB-128KiB-p16-acks1-none":        {},
		"produce-1KiB-16KiB-p1-acks1-none":          {},
		"produce-1KiB-1MiB-p1-acks1-lz4":            {{Metric: report.Rate, Value: 1.8}},
		"produce-1KiB-1MiB-p1-acks1-zstd":           {{Metric: report.Rate, Value: 1.2}},
		"produce-1KiB-16KiB-p16-acksall-none-fsync": {{Metric: report.Rate, Value: 5}},
	}
}

func produceRows() []entry {
	goals := produceGoals()
	var entries []entry
	for _, load := range matrix() {
		name := load.name()
		entries = append(entries, entry{
			Row: report.Row{
				Name: name, Section: "Produce", Class: load.class, What: load.what(), Subject: "firn", Base: "Kafka",
				Metrics: []report.Metric{
					report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Resident, report.Switches,
					report.Calls,
				},
				Goals: goals[name], ByName: goals[name] == nil, Seconds: 140,
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.produceRow(ctx, load) },
		})
	}
	return entries
}

func consumersAre(count int) string {
	return fmt.Sprintf("Consumers: %d, each reading its own partition from the page cache in 1 MiB fetches", count)
}

func consumeRows() []entry {
	row := func(consumers int, goals ...report.Goal) entry {
		return entry{
			Row: report.Row{
				Name: fmt.Sprintf("consume-hot-%d", consumers), Section: "Consume", Class: "–", What: consumersAre(consumers),
				Subject: "firn", Base: "Kafka", Goals: goals, Seconds: 90,
				Metrics: []report.Metric{
					report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Switches, report.Calls,
				},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) {
				return b.consumeRow(ctx, consumers, b.rival(firnOS), b.broker)
			},
		}
	}
	return []entry{row(1), row(8, report.Goal{Metric: report.P99, AtMost: true, Value: 1})}
}
