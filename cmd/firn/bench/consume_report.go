package bench

import (
	"fmt"
	"io"
	"time"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/internal/human"
)

// Consumed is the result of `bench consume`.
type Consumed struct {
	Bench    string          `json:"bench"`
	Settings consumeSettings `json:"settings"`
	Results  consumeResults  `json:"results"`
}

// consumeSettings are the parameters of a `bench consume` run.
type consumeSettings struct {
	FirnVersion         string   `json:"firn_version"` // the client's version
	Brokers             []string `json:"brokers"`
	Topic               string   `json:"topic"`
	Partitions          int      `json:"partitions"` // number of partitions read
	Offset              string   `json:"offset"`
	Clients             int      `json:"clients"`
	DurationSeconds     float64  `json:"duration_seconds"`
	Records             int64    `json:"records"`
	ReadCommitted       bool     `json:"read_committed"`
	FetchMaxBytes       int64    `json:"fetch_max_bytes"`
	FetchPartitionBytes int64    `json:"fetch_partition_bytes"`
	FetchMinBytes       int64    `json:"fetch_min_bytes"`
	FetchMaxWaitMs      float64  `json:"fetch_max_wait_ms"`
}

type consumeResults struct {
	throughput
	// FirstRecordMs is the time until the first record arrived, including connection setup.
	FirstRecordMs float64 `json:"first_record_ms"`
}

func (r *benchConsumeRequest) describe(seeds []string, spans consume.TopicSpans, clients int) consumeSettings {
	topic := r.Choice.Names[0]
	return consumeSettings{
		FirnVersion: cli.CurrentVersion().Version, Brokers: seeds, Topic: topic, Partitions: len(spans[topic]),
		Offset: r.Offset, Clients: clients, DurationSeconds: r.duration.Seconds(), Records: r.Limit,
		ReadCommitted: r.Isolation == cli.ReadCommitted, FetchMaxBytes: int64(r.maxBytes),
		FetchPartitionBytes: int64(r.partitionBytes), FetchMinBytes: int64(r.minBytes),
		FetchMaxWaitMs: milliseconds(r.maxWait),
	}
}

// result summarizes the run. Call it only after all clients have stopped.
func (b *benchReading) result(settings consumeSettings) *Consumed {
	var first, last time.Time
	for _, count := range b.counts {
		if count.last.After(last) {
			last = count.last
		}
		if first.IsZero() || !count.first.IsZero() && count.first.Before(first) {
			first = count.first
		}
	}
	result := &Consumed{Bench: "consume", Settings: settings}
	if !first.IsZero() {
		records, bytes := b.total()
		result.Results.throughput = newThroughput(records, bytes, last.Sub(b.began))
		result.Results.FirstRecordMs = milliseconds(first.Sub(b.began))
	}
	return result
}

// WriteText prints the result as text.
func (b *Consumed) WriteText(w io.Writer) error {
	s := &b.Settings
	_, err := fmt.Fprintf(w, "%s of %s from %s, %s, fetches of up to %s, %s per partition\n"+
		"consumed %s\n"+
		"first record after %.3f ms\n", human.Count(s.Partitions, "partition"), s.Topic, s.Offset,
		human.Count(s.Clients, "client"), human.Bytes(s.FetchMaxBytes), human.Bytes(s.FetchPartitionBytes),
		b.Results.text(), b.Results.FirstRecordMs)
	return err
}
