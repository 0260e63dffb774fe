//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/bench/bare"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/bench/sampler"
)

// exportLoad is a topic in a folder bucket, and how it is exported.
type exportLoad struct {
	recordBytes      int // 0: flights as they are
	partitions, days int
	flags            []string
}

const (
	bareWriter = "the bare writer"
	// mebibyte is in the MB of the page.
	mebibyte = 1.048576
)

func exportRows() (entries []entry) {
	add := func(name, base, what string, load exportLoad, goals ...report.Goal) {
		entries = append(entries, entry{Row: report.Row{
			Name: "export-" + name, Section: "Tables", Class: "–", Subject: "firn export", Base: base, Goals: goals,
			What: what + ". The whole command is timed, from lz4 in a file:// bucket to zstd in a directory. MB count " +
				"record values",
			Metrics: []report.Metric{report.Rate, report.RateOfCore, report.Resident}, ByName: true, Seconds: 120,
		}, run: func(ctx context.Context, b *bench) (report.Result, error) { return b.exportRow(ctx, load, base) }})
	}
	for _, size := range []int{100, 1 << 10} {
		goals := []report.Goal{{Metric: report.RateOfCore, Value: 0.7}}
		if size == 1<<10 {
			goals = append(goals, report.Goal{Metric: report.Rate, Absolute: true, Value: 100 * mebibyte})
		}
		add(sizeName(size), bareWriter, "Records of "+sizeName(size)+" on one core, compared with parquet-go encoding the "+
			"same rows from memory and discarding them", exportLoad{size, 1, 1, nil}, goals...)
	}
	add("typed", "", "Flight records of 10 fields with `--schema infer`",
		exportLoad{0, 1, 1, []string{"--schema", "infer"}},
		report.Goal{Metric: report.RateOfCore, Absolute: true, Value: 60 * mebibyte})
	add("2000-days", "", "One split whose 200 B records cycle through 2,000 days, with `--partition-by day`",
		exportLoad{200, 1, 2000, []string{"--partition-by", "day"}},
		report.Goal{Metric: report.Resident, Absolute: true, AtMost: true, Value: 300})
	return entries
}

func (b *bench) exportRow(ctx context.Context, load exportLoad, base string) (report.Result, error) {
	r, err := b.broker(ctx, firnOS)
	if err != nil {
		return report.Result{}, err
	}
	values, size := b.exportValues(load.recordBytes)
	topic, err := b.uploaded(ctx, r, load, values)
	if err != nil {
		return report.Result{}, err
	}
	folder := filepath.Join(b.dir, "table")
	line := append([]string{
		b.options.firn, "export", topic, "--to", folder, "-b", r.Address, "--http", r.HTTP, "-o", ":-1", "-f", "json",
	}, load.flags...)
	c := comparison{subject: side{
		run: func(ctx context.Context, _ int64) (int64, report.Values, error) {
			measured, err := runExport(ctx, line, len(values), size)
			return size, measured, err
		},
		after: func(context.Context) error { return os.RemoveAll(folder) },
	}}
	if base == bareWriter {
		c.base = &side{run: func(context.Context, int64) (int64, report.Values, error) {
			before, beforeErr := sampler.Of(os.Getpid())
			began := time.Now()
			err := bare.Write(values)
			after, afterErr := sampler.Of(os.Getpid())
			return size, exportRates(size, time.Since(began), after.Since(before).CPU), errors.Join(beforeErr, err, afterErr)
		}}
	}
	result, err := b.compare(ctx, c)
	return result, errors.Join(err, r.drop(ctx, topic))
}

func (b *bench) exportValues(recordBytes int) (values [][]byte, size int64) {
	const distinctBytes = 16 << 20 // far more than a codec looks back
	distinct := [][]byte(b.events.Events)
	if recordBytes > 0 {
		distinct = b.events.Values(rand.New(rand.NewPCG(1, 1)), distinctBytes/recordBytes, recordBytes)
	}
	for size < b.options.effort.mostPerRun/4 {
		value := distinct[len(values)%len(distinct)]
		values, size = append(values, value), size+int64(len(value))
	}
	return values, size
}

// uploaded makes a topic whose values are all in the bucket. One more record in each partition seals their segment.
func (b *bench) uploaded(ctx context.Context, r *running, load exportLoad, values [][]byte) (string, error) {
	const day = 24 * time.Hour
	span := time.Duration(load.days) * day
	topic, err := b.topic(ctx, r, load.partitions, map[string]string{
		"remote.storage.enable": "true", "retention.ms": "-1", "segment.ms": strconv.FormatInt(span.Milliseconds(), 10),
	})
	if err != nil {
		return "", err
	}
	producer, err := kgo.NewClient(kgo.SeedBrokers(r.Address), kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(kgo.Lz4Compression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return "", err
	}
	defer producer.Close()
	sent, first := kgo.AbortingFirstErrPromise(producer), time.Now().Add(-3*span)
	for i, value := range values {
		producer.Produce(ctx, &kgo.Record{
			Value: value, Partition: int32(i % load.partitions), Timestamp: first.Add(time.Duration(i%load.days) * day),
		}, sent.Promise())
	}
	err = sent.Err()
	for partition := range int32(load.partitions) {
		err = errors.Join(err, producer.ProduceSync(ctx, &kgo.Record{Partition: partition}).FirstErr())
	}
	if err != nil {
		return "", err
	}
	return topic, eventually(ctx, 5*time.Minute, func(ctx context.Context) error {
		listed, err := r.admin.ListLatestRemoteOffsets(ctx, topic)
		missing := int64(len(values))
		for _, last := range listed[topic] {
			missing -= last.Offset + 1
		}
		if missing > 0 {
			return errors.Join(err, fmt.Errorf("%d records are not uploaded", missing))
		}
		return nil
	})
}

func runExport(ctx context.Context, line []string, rows int, size int64) (report.Values, error) {
	var output bytes.Buffer
	cmd, began := exec.CommandContext(ctx, line[0], line[1:]...), time.Now()
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	resident := make(chan int64, 1)
	go func() { resident <- sampler.Watch(ctx, samplePeriod/2, cmd.Process.Pid) }() // ends with the process
	err := cmd.Wait()
	values := exportRates(size, time.Since(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	values[report.Resident] = float64(<-resident) / 1e6
	var did struct {
		Rows        int
		BrokerBytes int64 `json:"broker_bytes"`
	}
	if err != nil || json.Unmarshal(output.Bytes(), &did) != nil || did.Rows != rows || did.BrokerBytes != 0 {
		return nil, errors.Join(err, fmt.Errorf("firn export has not read %d records from the bucket: %s", rows, &output))
	}
	return values, nil
}

func exportRates(size int64, elapsed, cpu time.Duration) report.Values {
	values := timing(size, elapsed)
	values[report.RateOfCore] = float64(size) / 1e6 / cpu.Seconds()
	return values
}
