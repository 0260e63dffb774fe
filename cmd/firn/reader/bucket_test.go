package reader

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/internal/query/records"
)

const valueBytes, batchCount = 1 << 20, 40

func compressible() (batches []record.Batch) {
	for offset := range int64(batchCount) {
		options := record.PlainProducer()
		options.BaseOffset, options.Codec = offset, record.Zstd
		builder := record.NewBuilder(options)
		builder.Append(1, nil, make([]byte, valueBytes))
		batches = append(batches, builder.Build())
	}
	return batches
}

// checkParts calls decode until it has returned all records of compressible.
func checkParts(t *testing.T, decode func(from int64) (kgo.FetchPartition, int64)) {
	t.Helper()
	for from := int64(0); from < batchCount; {
		part, next := decode(from)
		count := int64(len(part.Records))
		if part.Err != nil || count == 0 || count > partBytes/valueBytes || part.Records[0].Offset != from ||
			next != from+count {
			t.Fatalf("from offset %d: %d records, next %d, %v", from, count, next, part.Err)
		}
		from = next
	}
}

func TestASplitIsDecompressedInParts(t *testing.T) {
	s := &split{rest: compressible()}
	checkParts(t, func(int64) (kgo.FetchPartition, int64) {
		s.decodePart(kgo.DefaultDecompressor())
		return s.part, s.next
	})
}

func TestAResponseIsDecompressedInParts(t *testing.T) {
	var answer kmsg.FetchResponseTopicPartition
	for _, batch := range compressible() {
		answer.RecordBatches = append(answer.RecordBatches, batch...)
	}
	checkParts(t, func(from int64) (kgo.FetchPartition, int64) {
		return records.NewBudget(partBytes).Process(kgo.ProcessFetchPartitionOpts{Offset: from}, &answer)
	})
}
