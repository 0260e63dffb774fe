package export

import (
	"context"
	"encoding/json"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"strconv"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/table/columns"
	"github.com/firnlog/firn/table/datafile"
	"github.com/firnlog/firn/table/parquetfile"
	"github.com/firnlog/firn/table/spill"
	"github.com/firnlog/firn/table/typed"
	"github.com/firnlog/firn/table/upsert"
)

// Rows are passed to the writer in batches that fit into the CPU cache.
const (
	lotRows  = 256
	lotBytes = parquetfile.LotBytes
)

// job is a worker that converts offset ranges to Parquet files, one range at a time. It keeps only one file open. If a
// range spans several days or other table partitions, the records of the first go straight into that file, and the rest
// are spooled to disk and written afterwards.
type job struct {
	*Export
	plan       *Plan
	columns    string // the plan's columns, as JSON
	byDay      bool
	records    record.Iterator
	record     columns.Record
	rows       *columns.Rows
	writer     *parquetfile.Writer
	file, dead spill.File
	later      laterDays
	byFields   fieldPartitions // its Partitioner is nil unless the table is partitioned by fields
	decoder    upsert.Decoder  // nil if values are used as they are
	selector   *rowFilter
	divert     func(*columns.Record) error // if set, records are passed to divert instead of being converted to rows

	at   Range
	made output
	open bool // a file is being written
	day  day  // the open file's day, or its partition number in byFields

	checksum hash.Hash32 // the checksum of the open file, for an Iceberg table
}

func newJob(e *Export, plan *Plan, decoder upsert.Decoder) (*job, error) {
	writer, err := parquetfile.NewWriter(plan.Columns, plan.Layout.compressionIn(e.Table))
	if err != nil {
		return nil, err
	}
	schema, err := json.Marshal(plan.Columns)
	empty := spill.File{FS: e.FS, Dir: e.Scratch}
	j := &job{
		Export: e, plan: plan, columns: string(schema), byDay: plan.Layout.PartitionBy == ByDay, writer: writer,
		rows: columns.NewRows(plan.Columns, plan.Topic), file: empty, dead: empty,
		later: laterDays{spool: empty, memoryBytes: sortBytes, exact: plan.Table != nil},
	}
	if plan.Layout.Schema == SchemaConnect || plan.Layout.Schema == SchemaRegistry || plan.Layout.excludes() {
		j.decoder = decoder
	}
	if err == nil && plan.Table != nil && plan.Layout.byFields() {
		j.byFields.Partitioner, err = datafile.NewPartitioner(e.Table.loaded.Metadata, plan.Table.SpecID, plan.Columns)
	}
	return j, err
}

func (j *job) close() {
	j.file.Close()
	j.dead.Close()
	j.later.spool.Close()
}

// write writes the files of a range. Small ones may still have to be uploaded with output.flush.
func (j *job) write(ctx context.Context, r Range, read rangeReader) (output, error) {
	j.byFields.reset()
	if err := j.read(r, read); err != nil {
		return output{}, err
	}
	if err := j.endFile(ctx); err != nil {
		return output{}, err
	}
	if err := j.later.drain(&j.record, j.add, func() error { return j.endFile(ctx) }); err != nil {
		return output{}, err
	}
	j.made.Misfits = j.rows.TakeMisfits()
	if j.made.Dead > 0 {
		if err := j.publishLater(ctx, j.plan.deadKey(r), &j.dead); err != nil {
			return output{}, err
		}
	}
	return j.made, nil
}

// read makes r the job's current range, resets the output, and passes the range's batches to addBatch.
func (j *job) read(r Range, read rangeReader) (err error) {
	j.at, j.made = r, output{receipt: receipt{Sizes: map[string]int64{}}}
	left := r.Bytes
	j.made.Gaps, err = read(func(batch record.Batch, wanted Range) error {
		step := min(left, int64(len(batch)))
		left -= step
		j.Progress.Done.Add(step)
		return j.addBatch(batch, wanted)
	})
	if err == nil {
		j.Progress.Done.Add(left)
	}
	return err
}

func (j *job) addBatch(batch record.Batch, wanted Range) error {
	it, r := &j.records, &j.record
	if err := it.Reset(batch); err != nil {
		return err
	}
	r.Partition, r.LeaderEpoch, r.TimestampType = wanted.Partition, int32(batch.LeaderEpoch()), 0
	if batch.TimestampType() == record.LogAppendTime {
		r.TimestampType = 1
	}
	for it.Next() {
		if r.Offset = it.Offset(); r.Offset < wanted.From || r.Offset >= wanted.To {
			continue
		}
		j.made.records++
		if !j.plan.Layout.Window.Contains(it.Timestamp()) {
			continue
		}
		if selected, err := j.selector.selects(j.plan.Topic, wanted.Partition, it); err != nil {
			return err
		} else if !selected {
			continue
		}
		j.made.see(it.Timestamp())
		read := it.Record()
		r.Timestamp, r.Key, r.Value, r.Headers = it.Timestamp(), read.Key, read.Value, r.Headers[:0]
		for key, value := range read.Headers() {
			r.Headers = append(r.Headers, columns.Header{Key: key, Value: value})
		}
		if err := j.add(r); err != nil {
			return err
		}
	}
	return it.Err()
}

// add converts a record to a row or a dead letter, or spools it if it belongs in another table partition's file.
func (j *job) add(r *columns.Record) error {
	if j.divert != nil {
		return j.divert(r)
	}
	if j.byDay && j.open && j.later.dayOf(r.Timestamp) != j.day {
		return j.later.add(r)
	}
	if reason := j.addRow(r); reason != nil {
		return j.reject(r, reason)
	}
	if j.byFields.Partitioner != nil {
		switch number, err := j.byFields.numberOfLast(j.rows); {
		case err != nil:
			return err
		case !j.open:
			j.beginFile(number)
		case number != j.day:
			j.rows.DropLast()
			return j.later.addTo(number, r)
		}
	} else if !j.open {
		j.beginFile(j.later.dayOf(r.Timestamp))
	}
	if j.rows.Count < lotRows && j.rows.Size() < lotBytes {
		return nil
	}
	return j.writeRows()
}

// reject writes r as a dead letter. If reason is not the record's fault, such as an unavailable schema registry, it
// returns reason instead.
func (j *job) reject(r *columns.Record, reason error) error {
	if typed.EndsRun(reason) {
		return reason
	}
	j.made.Dead++
	if j.plan.Layout.excludes() {
		return j.rejectWithoutValue(r, reason)
	}
	return writeDeadLetter(&j.dead, j.plan.Topic, r, "", reason)
}

func (j *job) beginFile(d day) {
	j.open, j.day = true, d
	var out io.Writer = &j.file
	if j.plan.Table != nil {
		j.checksum = crc32.New(crc32.MakeTable(crc32.Castagnoli))
		out = io.MultiWriter(out, j.checksum)
	}
	j.writer.Begin(out, map[string]string{
		"firn.version": strconv.Itoa(Version), "firn.topic": j.plan.Topic, "firn.topic_id": j.plan.TopicID,
		"firn.partition": strconv.Itoa(int(j.at.Partition)), "firn.from": strconv.FormatInt(j.at.From, 10),
		"firn.to": strconv.FormatInt(j.at.To, 10), "firn.columns": j.columns,
	})
}

func (j *job) writeRows() error {
	defer j.rows.Reset()
	j.made.Rows += int64(j.rows.Count)
	j.Progress.Rows.Add(int64(j.rows.Count))
	return j.writer.Write(j.rows)
}

func (j *job) endFile(ctx context.Context) error {
	if !j.open {
		return nil
	}
	j.open = false
	if err := j.writeRows(); err != nil {
		return err
	}
	if err := j.writer.End(); err != nil {
		return err
	}
	key := j.plan.fileKey(j.at, j.day)
	if j.plan.Table != nil {
		key = j.listFile()
	}
	if err := j.publishLater(ctx, key, &j.file); err != nil {
		return err
	}
	j.made.Files++
	j.Progress.Files.Add(1)
	return nil
}

// listFile adds the completed Iceberg data file to the range's receipt, and returns its object key. The key includes
// the file's size and checksum: compaction may have changed the range since an earlier attempt, and the manifest must
// not refer to that attempt's file.
func (j *job) listFile() (key string) {
	key = fmt.Sprintf("%s%d-%d-%x-%08x.parquet", dataPrefix(j.plan.ID), j.at.Partition, j.at.From, j.file.Size(),
		j.checksum.Sum32())
	file := datafile.Describe(j.writer.Stats(), j.Table.loaded.Storage.Path(key), j.file.Size())
	if j.byDay && j.day != noDay {
		file.ReceiptDay = new(int32(j.day))
	} else if j.byFields.Partitioner != nil {
		file.Values = j.byFields.values[j.day]
	}
	j.made.DataFiles = append(j.made.DataFiles, file)
	return key
}
