//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/integration/bench/replay"
	"github.com/firnlog/firn/integration/bench/report"
	"github.com/firnlog/firn/integration/bench/sampler"
)

// fullJournal is just below the 62 MiB at which a journal starts to empty its file.
const fullJournal = 60 << 20

// journalRows compare one node's default policy with the policy os.
func journalRows() []entry {
	const section, base = "The journal of one node", "policy `os`"
	var entries []entry
	for _, recordBytes := range []int{100, 1 << 10} {
		load := tenRecords(recordBytes, 500)
		entries = append(entries, entry{
			Row: report.Row{
				Name: "journal-p500-" + sizeName(recordBytes), Section: section, Class: report.ClassBToA, Subject: "firn",
				Base: base, What: "Batches of ten records: " + load.what(), ByName: true, Seconds: 120,
				Metrics: []report.Metric{report.Rate, report.CPUPerGB, report.P50, report.P99, report.Busy, report.Resident},
				Goals:   []report.Goal{{Metric: report.Rate, Value: 0.8}},
			},
			run: func(ctx context.Context, b *bench) (report.Result, error) { return b.smallBatchesRow(ctx, load) },
		})
	}
	return append(entries, entry{
		Row: report.Row{
			Name: "journal-restart", Section: section, Class: report.ClassBToA, Subject: "firn", Base: base,
			What: "Process startup after `kill -9` with 1,000 partitions and 60 MiB in the journal, until each accepts a " +
				"record. The base has the same records in synced segments. \"More resident\" is the larger difference of " +
				"those before the kill and after the start",
			Metrics: []report.Metric{
				report.StartTime, report.LongerStart, report.StartCPU, report.Loaded, report.Resident, report.MoreResident,
			},
			Goals: []report.Goal{
				{Metric: report.LongerStart, Absolute: true, AtMost: true, Value: 1000},
				{Metric: report.MoreResident, Absolute: true, AtMost: true, Value: 16 * mebibyte},
			},
			ByName: true, Seconds: 40,
		},
		run: journalRestarts,
	})
}

// tenRecords is a load with acks=all in batches of ten records.
func tenRecords(recordBytes, partitions int) produceLoad {
	requestBytes := record.HeaderSize + 10*(recordBytes+replay.RecordOverhead)
	return produceLoad{
		shape:      replay.Shape{RecordBytes: recordBytes, RequestBytes: requestBytes},
		partitions: partitions, acks: replay.AcksAll, connections: 25, inFlight: 5,
	}
}

func (b *bench) smallBatchesRow(ctx context.Context, load produceLoad) (report.Result, error) {
	b.stopAll()
	defer b.stopAll()
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return report.Result{}, err
	}
	base, err := b.produceSide(ctx, firnOS, load, batch)
	if err != nil {
		return report.Result{}, err
	}
	subject, err := b.produceSide(ctx, firnAuto, load, batch)
	if err != nil {
		return report.Result{}, err
	}
	return b.compare(ctx, comparison{subject: *subject, base: base, steady: report.Rate})
}

func journalRestarts(ctx context.Context, b *bench) (result report.Result, _ error) {
	b.stopAll()
	for range b.options.effort.startRepeats {
		base, err := b.restartAfterLoad(ctx, firnOS)
		if err != nil {
			return result, fmt.Errorf("%s: %w", firnOS, err)
		}
		subject, err := b.restartAfterLoad(ctx, firnAuto)
		if err != nil {
			return result, fmt.Errorf("%s: %w", firnAuto, err)
		}
		block := report.Block{Base: []report.Values{base}, Subject: []report.Values{subject}}
		subject[report.LongerStart] = block.Excess(report.StartTime)
		subject[report.MoreResident] = max(block.Excess(report.Loaded), block.Excess(report.Resident))
		subject.Round()
		result.Blocks = append(result.Blocks, block)
	}
	return result, nil
}

// restartAfterLoad gives a new node as many small batches as its journal holds, kills it, and measures its start.
func (b *bench) restartAfterLoad(ctx context.Context, kind brokerKind) (_ report.Values, err error) {
	load := tenRecords(1<<10, int(partitionsOfTopic*b.options.effort.scale))
	batch, err := b.events.Encode(load.shape, time.Now().UnixMilli(), 1)
	if err != nil {
		return nil, err
	}
	dir, err := b.folder(string(kind))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r, err := b.start(ctx, kind, dir)
	if err != nil {
		return nil, err
	}
	defer r.kill()
	produce := load.to(r, batch)
	if produce.Topic, err = b.topic(ctx, r, load.partitions, nil); err != nil {
		return nil, err
	}
	if err := r.prime(ctx, produce.Topic, load.partitions); err != nil {
		return nil, err
	}
	sent, _, err := send(ctx, produce, fullJournal)
	if err != nil {
		return nil, err
	}
	loaded, err := sampler.Of(r.PID)
	if err != nil {
		return nil, err
	}
	r.kill()
	if kind == firnOS {
		err = r.sync()
	} else {
		err = r.checkJournal(sent)
	}
	if err != nil {
		return nil, err
	}
	start := beginning{partitions: load.partitions, killed: true, everywhere: true}
	values, err := b.oneStart(ctx, kind, dir, start, []string{produce.Topic})
	if err != nil {
		return nil, err
	}
	values[report.Loaded] = float64(loaded.Resident) / 1e6
	return values, nil
}

// checkJournal fails unless the first file of a new node's journal has room for all bytes that were sent. It is smaller
// if the journal was bypassed, or has changed to its other file.
func (r *running) checkJournal(sent int64) error {
	info, err := os.Stat(filepath.Join(r.logDir(), ".firn_journal_0"))
	if err == nil && info.Size() < sent {
		err = fmt.Errorf("the journal is not full: it has %d of %d bytes", info.Size(), sent)
	}
	return err
}
