package source

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/query/records"
)

// committed returns the batches of a fetch response that overlap r, without transaction markers and aborted batches,
// and the offset to fetch next.
func committed(answer *kmsg.FetchResponseTopicPartition, r Reading) (
	batches []record.Batch, next int64, err error,
) {
	aborted := make([]record.AbortedTransaction, len(answer.AbortedTransactions))
	for i, a := range answer.AbortedTransactions {
		aborted[i] = record.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset}
	}
	var filter record.ReadCommitted
	filter.Reset(aborted)
	next = r.From
	for data := answer.RecordBatches; len(data) >= record.PrefixSize && next < r.To; {
		if data[record.PrefixSize-1] < record.Magic {
			return converted(answer, r.Range)
		}
		var batch record.Batch
		if batch, data, err = record.Next(data); errors.Is(err, record.ErrShort) {
			break // a fetch may end inside a batch
		}
		if err == nil {
			err = batch.VerifyCRC()
		}
		if err != nil {
			return nil, 0, err
		}
		if !filter.Visible(batch) {
			r.omit(min(batch.NextOffset(), r.To) - max(batch.BaseOffset(), next))
		} else if batch.Count() > 0 && batch.NextOffset() > next && batch.BaseOffset() < r.To {
			batches = append(batches, batch)
		}
		next = max(next, batch.NextOffset())
	}
	return batches, next, nil
}

// converted is like committed, for the message formats before Kafka 0.11, which old clusters may still hold.
func converted(answer *kmsg.FetchResponseTopicPartition, r Range) (
	batches []record.Batch, next int64, err error,
) {
	fetched, next := records.NewBudget(requestsAhead*requestBytes).Process(kgo.ProcessFetchPartitionOpts{
		Offset: r.From, Partition: r.Partition, IsolationLevel: kgo.ReadCommitted(),
	}, answer)
	for _, old := range fetched.Records {
		options, timestamp := record.PlainProducer(), old.Timestamp.UnixMilli()
		options.BaseOffset = old.Offset
		switch old.Attrs.TimestampType() {
		case -1:
			timestamp = record.NoTimestamp
		case 1:
			options.TimestampType = record.LogAppendTime
		}
		var headers []record.Header
		for _, header := range old.Headers {
			headers = append(headers, record.Header(header))
		}
		builder := record.NewBuilder(options)
		builder.Append(timestamp, old.Key, old.Value, headers...)
		batches = append(batches, builder.Build())
	}
	return batches, next, fetched.Err
}
