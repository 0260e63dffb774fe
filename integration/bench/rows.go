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
		produceRows(), steadyRows(), consumeRows(), endToEndRows(), clientRows(), rdkafkaRows(), coordinatorRows(),

		tlsRows(), resourceRows(), startRows(), compactionRows(), packedRows(), indexRows(), deepRows(),
		flightsRows(), wideRows(),
		journalRows(), keyedRows(), replicatedRows(), // the last two share a warm cluster of Kafka
		backupRows(), failoverRows(), exportRows(), importRows(),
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

// produceLoad is what producers send, and how.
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

// plainLoad has 1 KiB records, one partition and acks=1.
func plainLoad(requestBytes int, codec record.Codec) produceLoad {
	return produceLoad{
		shape:      replay.Shape{RecordBytes: 1 << 10, RequestBytes: requestBytes, Codec: codec},
		partitions: 1, acks: replay.AcksLeader, class: "A", connections: 1, inFlight: 4,
	}
}

func (l produceLoad) what() string {
	return fmt.Sprintf("%s records, %s requests, partitions: %d (round-robin), acks=%s, compression: %s, connections: "+
		"%d with %d requests in flight", sizeName(l.shape.RecordBytes), sizeName(l.shape.RequestBytes), l.partitions, l.acks,
		l.shape.Codec, l.connections, l.inFlight)
}

func produceRows() []entry {
	row := func(load produceLoad, goals ...report.Goal) entry {
		return entry{
			Row: report.Row{
				Name: load.name(), Section: "Produce", Class: load.class, What: load.what(), Subject: "firn", Base: "Kafka",
				Metrics: []report.Metric{
					report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Resident, report.Switches,
					report.Calls,
				},
				Goals: goals, Seconds: 140,
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.produceRow(ctx, load) },
		}
	}
	return []entry{
		row(plainLoad(16<<10, record.None)),
		row(produceLoad{smallShape(), 16, replay.AcksAll, "B", 16, 4}, report.Goal{Metric: report.Rate, Value: 5}),
		row(plainLoad(1<<20, record.None)), row(plainLoad(1<<20, record.LZ4)), row(plainLoad(1<<20, record.Zstd)),
	}
}

func consumeRows() []entry {
	row := func(consumers int) entry {
		return entry{
			Row: report.Row{
				Name: fmt.Sprintf("consume-hot-%d", consumers), Section: "Consume", Class: "–",
				What: fmt.Sprintf("Consumers: %d, each reading its own partition from the page cache in 1 MiB fetches",
					consumers),
				Subject: "firn", Base: "Kafka", Seconds: 90,
				Metrics: []report.Metric{
					report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Switches, report.Calls,
				},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) {
				return b.consumeRow(ctx, consumers, b.broker)
			},
		}
	}
	return []entry{row(1), row(8)}
}
