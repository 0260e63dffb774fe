package importer

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"runtime"
	"slices"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/table/archive"
	"github.com/firnlog/firn/table/rowfile"
)

// origin is the place of a record in the topic that a sink has read. It is zero if the sink has not stored the offset.
type origin struct {
	log uint32 // a checksum of the topic's name and the partition
	end int64  // the offset that follows the record's
}

// originOf returns the origin of a valid row. Files that do not show their partitions count as those of a single one.
func (in *input) originOf(row *rowfile.Row) origin {
	if in.sink == nil || row.Record.Offset < 0 {
		return origin{}
	}
	topic, partition := row.Record.Topic, row.Record.Partition
	if topic == "" {
		topic = in.sink.topic
	}
	if partition == records.AnyPartition {
		partition = in.sink.partition
	}
	return origin{withNumber(int64(partition), crc32.ChecksumIEEE([]byte(topic))), row.Record.Offset + 1}
}

// sinkOrder has, for each origin.log, the end of the records that are imported or precede the next row.
type sinkOrder map[uint32]int64

// storedOrder returns how far earlier runs have come.
func storedOrder(pages []*page) sinkOrder {
	order := sinkOrder{}
	for _, g := range pages {
		for _, e := range g.entries {
			if e.origin.end > 0 && !e.replaced {
				order[e.origin.log] = max(order[e.origin.log], e.origin.end)
			}
		}
	}
	return order
}

// follow adds the next record, and fails unless its offset is higher than those before it.
func (o sinkOrder) follow(next origin) error {
	if next.end <= o[next.log] {
		return fmt.Errorf("its record with offset %d would arrive after the one with offset %d, so the records would be "+
			"repeated or out of order, as when a sink partitions by a field or writes a file twice. Leave such files out, "+
			"or merge them by offset. Pass --force to import them one after another, or --id NAME if they are from another "+
			"cluster, or from a topic that was created again", next.end-1, o[next.log]-1)
	}
	o[next.log] = next.end
	return nil
}

// followChunk checks the order of a chunk's records, and returns the origin of the input's last record so far.
func (s *sender) followChunk(c *chunk, last origin) (origin, error) {
	for i := 0; i < len(c.records) && c.in.sink != nil; i++ {
		next := c.ends[i].origin
		if next.end == 0 {
			continue
		}
		if err := s.sinkOrder.follow(next); err != nil && !s.force {
			return last, err
		}
		last = next
	}
	return last, nil
}

// checkOrder reads the files that are still to be sent, and fails if their offsets overlap with each other or with
// those of earlier runs. The sender would notice that too, but only after records that an omitted one should precede.
func (j *job) checkOrder(ctx context.Context, pages []*page) error {
	if !j.sinkSample.HasOffsets || j.force {
		return nil
	}
	order := storedOrder(pages)
	inputs := slices.Concat(j.finishedWithoutOrigin(), j.pending())
	defer fetchAhead(ctx, inputs)()
	read := func(ctx context.Context, in *input) (fileOrigins, error) {
		runs, err := j.readOrigins(ctx, in)
		if err != nil && !(in.start.done && archive.IsArchived(err)) {
			return fileOrigins{}, fmt.Errorf("%s: %w", in.name, err)
		}
		return fileOrigins{in, runs}, nil
	}
	window := limit.Window[*input]{Items: min(runtime.GOMAXPROCS(0), maxDecoders) + 1}
	for file, err := range limit.Ordered(ctx, window, limit.Each(inputs), read) {
		if err != nil {
			return err
		}
		for _, run := range file.runs {
			if err := order.follow(run.first); err != nil && !file.in.start.done {
				return fmt.Errorf("%s: %w", file.in.name, err)
			}
			order[run.first.log] = max(order[run.first.log], run.end)
		}
	}
	return nil
}

// finishedWithoutOrigin returns the last finished file of each partition that has files to send, if its position does
// not say where it ends, as those of 0.8 do not.
func (j *job) finishedWithoutOrigin() (inputs []*input) {
	last := map[int32]*input{}
	for _, in := range j.inputs {
		if in.start.done && in.start.records > 0 {
			last[in.sink.partition] = in
		}
	}
	for _, in := range j.pending() {
		if finished := last[in.sink.partition]; finished != nil && finished.start.origin.end == 0 {
			inputs = append(inputs, finished)
		}
		delete(last, in.sink.partition)
	}
	return inputs
}

// fileOrigins has the offsets of an input.
type fileOrigins struct {
	in   *input
	runs []offsetRun
}

// offsetRun stands for the rows of one partition in a file.
type offsetRun struct {
	first origin
	end   int64
}

// readOrigins returns the offsets of the rows that an input has yet to send, or of all if it is finished. It fails if
// the former are out of order.
func (j *job) readOrigins(ctx context.Context, in *input) (runs []offsetRun, err error) {
	defer in.close()
	if err := in.open(ctx, j.reading); err != nil {
		return nil, err
	}
	var sent int64
	if in.entry != nil && !in.start.done {
		sent = in.entry.row
	}
	order, piece := sinkOrder{}, new(rowfile.Piece)
	visit := func(row *rowfile.Row) error {
		if row.Err != nil || row.Number <= sent {
			return nil
		}
		next := in.originOf(row)
		if next.end == 0 {
			return nil
		}
		if order[next.log] == 0 {
			runs = append(runs, offsetRun{first: next})
		}
		if err := order.follow(next); err != nil && !in.start.done {
			return err
		}
		return ctx.Err()
	}
	for err = in.reader.Next(piece); err == nil; err = in.reader.Next(piece) {
		if err := in.reader.Decode(piece, visit); err != nil {
			return nil, err
		}
	}
	if err != io.EOF {
		return nil, err
	}
	for i := range runs {
		runs[i].end = order[runs[i].first.log]
	}
	return runs, nil
}
