package share

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/broker/replica"
	"github.com/firnlog/firn/broker/share/window"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/retry"
	"github.com/firnlog/firn/internal/settings"
)

// DeadLetters writes to dead-letter topics (KIP-1191).
type DeadLetters interface {
	// Target returns the partition of a dead-letter topic that receives the dead letters of the given source partition.
	// The error wraps ErrUnusableTopic if the topic cannot accept dead letters; other errors are retried.
	Target(ctx context.Context, topic string, source int32) (Target, error)
	// Append appends a batch to a partition of a dead-letter topic, and returns once it is committed.
	Append(ctx context.Context, to kafka.TopicIDPartition, batch record.Batch) error
}

// Target is a partition of a dead-letter topic.
type Target struct {
	ID        kafka.TopicIDPartition
	MaxBytes  int // the maximum size of a batch
	Compacted bool
}

// ErrUnusableTopic means that the dead-letter topic is missing or does not accept dead letters. The failed records are
// then marked as done without dead letters.
var ErrUnusableTopic = errors.New("it cannot take dead letters")

// letterBatchBytes is the size at which a batch of dead letters is sent.
const letterBatchBytes = 1 << 20

// writeLetters writes the partition's pending dead letters, with retries, until none remain or the partition is closed.
func (p *partition) writeLetters() {
	m := p.manager
	for backoff := newBackoff(); ; {
		rules := m.options.Settings(p.group)
		logStart, _, err := p.queue.Bounds(replica.ReadUncommitted)
		if err != nil {
			p.fail(err)
			return
		}
		var letters []window.Letter
		var stores round
		p.update(func() {
			p.window.Trim(logStart)
			letters, stores = p.window.Dying(&rules), p.save()
			if p.writingLetters = len(letters) > 0; !p.writingLetters {
				p.lettersFailing = failure{}
			}
		})
		if len(letters) == 0 {
			return
		}
		// Wait until the coordinator has stored the rejection. Before that, another leader could still deliver the record,
		// and a member could accept it.
		saved := false
		m.options.Replicas.AwaitCondition(p.ctx, m.options.WriteTimeout, []*replica.Partition{p.queue.Partition},
			func() bool { saved, _ = p.outcome(stores); return saved })
		if saved {
			err = p.sendLetters(letters, &rules)
		}
		if saved && err == nil {
			backoff.Reset()
			continue
		}
		overdue := false
		p.update(func() { overdue = err != nil && p.lettersFailing.note(err) })
		if overdue {
			m.logFailure("failed to write dead letters; retrying", p, err)
		}
		if retry.Sleep(p.ctx, backoff.Next()) != nil {
			return
		}
	}
}

func (p *partition) sendLetters(letters []window.Letter, rules *settings.Delivery) error {
	finish := func(letters []window.Letter) {
		p.update(func() {
			p.window.Finish(letters)
			p.lettersFailing = failure{}
			p.saveSoon()
		})
	}
	if rules.DeadLetterTopic == "" { // the group's dead-letter topic has been unset since the records failed
		finish(letters)
		return nil
	}
	m := p.manager
	target, err := m.options.DeadLetters.Target(p.ctx, rules.DeadLetterTopic, p.queue.ID().Partition)
	if errors.Is(err, ErrUnusableTopic) {
		m.logFailure("dropped dead letters", p, err)
		p.stats.noteLetters(len(letters), err)
		finish(letters)
		return nil
	}
	for err == nil && len(letters) > 0 {
		var payer Quota
		if payer, err = p.awaitQuota(); err != nil {
			break
		}
		var batch record.Batch
		if batch, err = p.buildLetters(letters, target, rules.CopyRecord); err != nil {
			break
		}
		n := int(batch.Count())
		if err = m.options.DeadLetters.Append(p.ctx, target.ID, batch); err == nil {
			if payer != nil {
				payer.Produced(len(batch), time.Now())
			}
			p.stats.noteLetters(n, nil)
			finish(letters[:n])
			letters = letters[n:]
		}
	}
	return err
}

// buildLetters builds a batch from the longest prefix of letters that fits, and at least one. If copyRecord is set,
// each dead letter includes the original key and value, unless they are too large.
func (p *partition) buildLetters(letters []window.Letter, target Target, copyRecord bool) (record.Batch, error) {
	builder, now := record.NewBuilder(record.PlainProducer()), p.manager.options.Now().UnixMilli()
	source := sourceRecords{partition: p, end: letters[len(letters)-1].Offset + 1}
	defer func() { source.extent.release() }()
	for _, letter := range letters {
		var key, value []byte
		if copyRecord {
			var err error
			if key, value, err = source.find(letter.Offset); err != nil {
				return nil, err
			}
		}
		headers, size := p.letterHeaders(letter)
		key, value = p.ensureKey(target, letter, key, value)
		if record.HeaderSize+size+len(key)+len(value) > target.MaxBytes {
			key, value = p.ensureKey(target, letter, nil, nil)
		}
		if builder.Count() > 0 && builder.Size()+size+len(key)+len(value) > min(target.MaxBytes, letterBatchBytes) {
			break
		}
		builder.Append(now, key, value, headers...)
	}
	return builder.Build(), nil
}

// ensureKey returns the key and value for a dead letter. If the target is compacted and key is nil, it generates a
// unique key, and replaces a nil value with an empty one so that the record is not a tombstone.
func (p *partition) ensureKey(target Target, letter window.Letter, key, value []byte) (newKey, newValue []byte) {
	if key != nil || !target.Compacted {
		return key, value
	}
	if value == nil {
		value = []byte{}
	}
	source := p.queue.TopicPartition()
	return fmt.Appendf(nil, "%s:%d:%d:%s", source.Topic, source.Partition, letter.Offset, p.letterGroup), value
}

// letterHeaders returns a dead letter's headers, and an upper bound on its size without key and value.
func (p *partition) letterHeaders(letter window.Letter) (headers []record.Header, size int) {
	const recordOverhead, headerOverhead = 21, 4 // attributes, deltas and lengths
	// These messages must match Kafka's exactly, because consumers of dead letters compare them.
	message := "Offset delivery count exceeded the threshold."
	if letter.Rejected {
		message = "Offset rejected by client."
	}
	source := p.queue.TopicPartition()
	headers = []record.Header{
		{Key: "__dlq.errors.topic", Value: []byte(source.Topic)},
		{Key: "__dlq.errors.partition", Value: strconv.AppendInt(nil, int64(source.Partition), 10)},
		{Key: "__dlq.errors.offset", Value: strconv.AppendInt(nil, letter.Offset, 10)},
		{Key: "__dlq.errors.group", Value: []byte(p.letterGroup)},
		{Key: "__dlq.errors.delivery.count", Value: strconv.AppendInt(nil, int64(letter.Count), 10)},
		{Key: "__dlq.errors.message", Value: []byte(message)},
	}
	for _, header := range headers {
		size += headerOverhead + len(header.Key) + len(header.Value)
	}
	return headers, recordOverhead + size
}

// sourceRecords reads the original records whose keys and values are copied into dead letters. Offsets must be
// requested in ascending order.
type sourceRecords struct {
	partition *partition
	end       int64
	extent    *extent
	batchEnd  int64
	records   record.Iterator
	valid     bool // the records iterator is positioned at a record
}

// find returns a record's key and value, which are valid until the next call. They are nil if the record has been
// compacted away or cannot be decoded, which may be why it was rejected.
func (s *sourceRecords) find(offset int64) (key, value []byte, err error) {
	if s.extent == nil || offset >= s.extent.End {
		s.extent.release()
		if s.extent, err = s.partition.load(window.Wanted{Start: offset, End: s.end}, replica.ReadUncommitted); err != nil {
			return nil, nil, err
		}
		if offset >= s.extent.End { // a new leader's high watermark has not reached the offset yet
			return nil, nil, kafka.OffsetNotAvailable
		}
	}
	if i := s.extent.index(offset); offset >= s.batchEnd && i < len(s.extent.Batches) {
		part := s.extent.slice(offset, offset)
		defer part.Release()
		batch := make([]byte, part.Size())
		if copy(batch, part.Data) == 0 {
			if _, err := part.Region.ReadAt(batch, 0); err != nil {
				return nil, nil, err
			}
		}
		s.batchEnd, s.valid = s.extent.Batches[i].End, s.records.Reset(batch) == nil && s.records.Next()
	}
	for s.valid && s.records.Offset() < offset {
		s.valid = s.records.Next()
	}
	if !s.valid || s.records.Offset() != offset {
		return nil, nil, nil
	}
	return s.records.Record().Key, s.records.Record().Value, nil
}
