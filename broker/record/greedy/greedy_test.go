package greedy_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/golang/snappy"
	"github.com/pierrec/lz4/v4"

	"github.com/firnlog/firn/broker/record/greedy"
)

// The golden object with columns in tiering/segment pins the output to what the Java client and librdkafka sent.

// mixed returns noise with copies of its earlier parts, of all lengths and distances.
func mixed(random *rand.Rand, size int) (data []byte) {
	for len(data) < size {
		for range random.IntN(1 << random.IntN(10)) {
			data = append(data, byte(random.IntN(1<<(1+random.IntN(8)))))
		}
		for from, n := random.IntN(len(data)+1), random.IntN(1<<random.IntN(10)); n > 0 && from < len(data); n-- {
			data, from = append(data, data[from]), from+1
		}
	}
	return data[:size]
}

func xerialBlocks(data []byte) (blocks [][]byte) {
	for data = data[16:]; len(data) > 0; {
		end := 4 + binary.BigEndian.Uint32(data)
		blocks, data = append(blocks, data[4:end]), data[end:]
	}
	return blocks
}

func checkStyles(t *testing.T, c *greedy.Compressor, data []byte) {
	t.Helper()
	got, err := io.ReadAll(lz4.NewReader(bytes.NewReader(c.Append(nil, data, greedy.LZ4))))
	if err != nil || !bytes.Equal(got, data) {
		t.Fatalf("%d bytes do not come back from LZ4: %v", len(data), err)
	}
	for style, blocks := range map[greedy.Style][][]byte{
		greedy.SnappyC:    {c.Append(nil, data, greedy.SnappyC)},
		greedy.SnappyJava: xerialBlocks(c.Append(nil, data, greedy.SnappyJava)),
	} {
		got = nil
		for _, block := range blocks {
			plain, err := snappy.Decode(nil, block)
			got = append(got, plain...)
			if err != nil {
				t.Fatalf("style %d: %v", style, err)
			}
		}
		if !bytes.Equal(got, data) {
			t.Fatalf("%d bytes do not come back from style %d", len(data), style)
		}
	}
	var want [][]byte
	for block := range slices.Chunk(data, 32<<10) {
		want = append(want, snappy.Encode(nil, block))
	}
	if !slices.EqualFunc(xerialBlocks(c.Append(nil, data, greedy.SnappyGo)), want, bytes.Equal) {
		t.Fatalf("the broker's snappy library compresses %d bytes differently", len(data))
	}
}

func TestLibrariesDecompressEveryStyle(t *testing.T) {
	random, c := rand.New(rand.NewPCG(1, 2)), new(greedy.Compressor)
	for size := range 300 {
		checkStyles(t, c, mixed(random, size))
		checkStyles(t, c, make([]byte, size))
	}
	for _, size := range []int{32 << 10, 64<<10 - 1, 64 << 10, 64<<10 + 1, 64<<10 + 13, 300_000} {
		checkStyles(t, c, mixed(random, size))
		checkStyles(t, c, make([]byte, size))
	}
}

func FuzzStyles(f *testing.F) {
	f.Add(mixed(rand.New(rand.NewPCG(3, 4)), 2000))
	c := new(greedy.Compressor)
	f.Fuzz(func(t *testing.T, data []byte) { checkStyles(t, c, data) })
}

// BenchmarkLZ4 compares with the library that the broker would otherwise use to recompress batches.
func BenchmarkLZ4(b *testing.B) {
	data, dst := mixed(rand.New(rand.NewPCG(5, 6)), 16<<10), make([]byte, 20<<10)
	b.Run("greedy", func(b *testing.B) {
		b.SetBytes(int64(len(data)))
		for c := new(greedy.Compressor); b.Loop(); {
			c.Append(dst[:0], data, greedy.LZ4)
		}
	})
	b.Run("library", func(b *testing.B) {
		b.SetBytes(int64(len(data)))
		for c := new(lz4.Compressor); b.Loop(); {
			_, _ = c.CompressBlock(data, dst)
		}
	})
}
