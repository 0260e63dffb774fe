package merge

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/firnlog/firn/broker/record"
	"github.com/firnlog/firn/tiering/segment"
)

// largeBatches returns the same JSON events in any codec, in batches of about 1 MB before compression.
func largeBatches(codec record.Codec) (data []byte) {
	random, options := rand.New(rand.NewPCG(1, 2)), record.PlainProducer()
	options.Codec = codec
	for range 10 {
		builder := record.NewBuilder(options)
		for range 15_000 {
			builder.Append(0, nil, fmt.Appendf(nil, `{"gate":"B%d","seats":%d,"passenger":%d,"late":%t}`,
				random.IntN(16), random.IntN(300), random.IntN(1e6), random.IntN(2) == 0))
		}
		data = append(data, builder.Build()...)
	}
	return data
}

func TestAdviceCountsTheBatchesThatChunksCut(t *testing.T) {
	r := &Repacker{codec: segment.NewCodec(nil)}
	stored := func(data []byte) (sum float64) {
		for chunk := range slices.Chunk(data, segment.DefaultChunkBytes) {
			size, err := r.codec.StoredSize(t.Context(), chunk, true)
			sum += float64(size)
			if err != nil {
				t.Fatal(err)
			}
		}
		return sum
	}
	data := largeBatches(record.Zstd)
	advice, err := r.recode(t.Context(), data[:segment.DefaultChunkBytes])
	got, want := float64(advice.RecodedBytes)/float64(advice.Bytes), stored(largeBatches(record.LZ4))/stored(data)
	if err != nil || got < 0.85*want || got > 1.15*want {
		t.Errorf("the advice promises %.2f of the size, and recompression gives %.2f: %v", got, want, err)
	}
}
