package messages

import (
	"context"
	"net/http"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/search"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/internal/query/records"
)

const (
	// flushBytes and flushRecords limit what a replay buffers before it produces, which keeps a batch below Kafka's
	// default max.message.bytes.
	flushBytes, flushRecords = 512 << 10, 10_000
	// flushHeaders limits the number of buffered headers, which take memory even if they are empty.
	flushHeaders = 100_000
	// flushesPerSecond is the number of batches per second that a rate-limited replay aims for, to avoid bursts.
	flushesPerSecond = 4
)

// replay copies the matches of a search to another topic. In a preview, it only counts them.
type replay struct {
	*reading
	view.Replay
	missing   bool // the destination did not exist when the request began
	producer  *search.Producer
	checks    []recordCheck
	needsKeys bool         // the destination is compacted
	rate      *limit.Bytes // rate limiter for RecordsPerSecond; despite its type, it counts records
	done      view.ReplayUpdate
	left      []search.Span // source ranges that the destination has not acknowledged yet
	added     search.Span   // partition and next offset, in the source, of the last record added to the producer
}

func (s *service) replay(w http.ResponseWriter, r *http.Request, c *call.Caller) error {
	read, err := s.begin(w, r, c, "messages searched for a replay")
	if err != nil {
		return err
	}
	defer read.leave()
	p := &replay{reading: read}
	if err := call.Read(r, &p.Replay); err != nil {
		return err
	}
	target, err := s.target(r.Context(), c, p)
	if err != nil {
		return err
	}
	read.cursor, read.search.Markers = p.Range, false
	read.evaluator.SetStrict(true)
	if p.left, err = read.whole(r.Context()); err != nil {
		return err
	}
	if p.missing && !p.Preview {
		if target, err = s.createTarget(r.Context(), c, p); err != nil {
			return err
		}
	}
	p.producer, p.rate = target.Producer(), limit.NewBytes(float64(p.RecordsPerSecond))
	p.producer.Throttled = func() error {
		if err := s.checkStop(r); err != nil {
			return err
		}
		return c.Valid()
	}
	if !p.Preview {
		if err := p.producer.MakeIdempotent(r.Context(), c.Here()); err != nil {
			return err
		}
	}
	p.checks = s.replayChecks(r.Context(), c, p, target.Topic)
	err = p.run(r.Context())
	if !p.Preview {
		c.Audit("messages replayed", "topic", read.topic.Name, "to", p.To, "records", p.done.Records)
	}
	p.done.End = view.EndDone
	if err != nil {
		p.done.End, p.done.Error = view.EndError, err.Error()
	}
	_ = p.send() // a write error cannot be reported to the client
	return nil
}

func (p *replay) run(ctx context.Context) error {
	p.between = func(ctx context.Context) error {
		if !p.lineIsDue() {
			return nil
		}
		return p.flush(ctx) // so that rare matches do not wait for a batch to fill
	}
	if _, err := p.search.Each(ctx, p.left, func(hit search.Hit) error { return p.add(ctx, hit) }); err != nil {
		return err
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	// A range has been checked by its preview, or is only the rest of a replay.
	if err := p.evaluator.CheckFields(); err != nil && p.Range == "" {
		return err
	}
	if !p.Preview {
		p.left = nil
	}
	p.noteFields()
	return nil
}

func (p *replay) add(ctx context.Context, hit search.Hit) error {
	if err := p.check(hit.Record); err != nil {
		return err
	}
	size := records.Size(hit.Record)
	if p.Preview {
		p.done.Records++
		p.done.Bytes += size
		return nil
	}
	most := int64(flushRecords)
	if p.RecordsPerSecond > 0 {
		most = min(most, max(1, p.RecordsPerSecond/flushesPerSecond))
	}
	if p.producer.Records >= most || p.producer.Bytes+size > flushBytes || p.producer.Headers > flushHeaders {
		if err := p.flush(ctx); err != nil {
			return err
		}
		// Check for shutdown and expired credentials after each flush: at a low rate, replaying one fetched chunk can take
		// hours.
		if err := p.search.Pause(ctx, 0); err != nil {
			return err
		}
	}
	partition, timestamp := int32(records.AnyPartition), time.Now()
	if p.KeepPartitions {
		partition = hit.Partition
	}
	if p.KeepTimestamps {
		timestamp = hit.Timestamp
	}
	p.producer.Add(hit.Record, partition, timestamp)
	p.added = search.Span{Partition: hit.Partition, End: hit.Offset + 1}
	return nil
}

// flush produces the buffered records, and reports progress if that is due.
func (p *replay) flush(ctx context.Context) error {
	if count, bytes := p.producer.Records, p.producer.Bytes; count > 0 {
		if _, err := p.rate.Spend(ctx, count); err != nil {
			return err
		}
		if _, err := p.producer.Flush(ctx); err != nil {
			return err
		}
		p.done.Records += count
		p.done.Bytes += bytes
		for p.left[0].Partition != p.added.Partition {
			p.left = p.left[1:]
		}
		p.left[0].Start = p.added.End
	}
	if !p.lineIsDue() {
		return nil
	}
	return p.send()
}

func (p *replay) send() error {
	p.done.Progress, p.done.Notes = p.progress(), p.takeNotes()
	p.done.Range = p.cursorOf(p.left, p.done.End != "")
	return p.writeLine(p.done)
}
