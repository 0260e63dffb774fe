//go:build unix

package record

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"github.com/pierrec/lz4/v4"
	"golang.org/x/sys/unix"
)

// fenced is memory between pages that end the process when they are touched: assembly has no checks of bounds.
type fenced []byte

const fencedBytes = 64 << 10 // whole pages on every system

func newFenced(tb testing.TB) fenced {
	all, err := unix.Mmap(-1, 0, 3*fencedBytes, unix.PROT_NONE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { unix.Munmap(all) })
	inner := all[fencedBytes : 2*fencedBytes]
	if err := unix.Mprotect(inner, unix.PROT_READ|unix.PROT_WRITE); err != nil {
		tb.Fatal(err)
	}
	return inner
}

// ends are n bytes at either fence.
func (f fenced) ends(n int) [2][]byte { return [2][]byte{f[:n], f[len(f)-n:]} }

func TestChecksumIsThatOfTheStandardLibrary(t *testing.T) {
	memory := newFenced(t)
	rand.NewChaCha8([32]byte{}).Read(memory)
	for n := 0; n <= len(memory); n += 1 + n/4096*61 {
		for _, data := range memory.ends(n) {
			before := uint32(n%3) * 0x9e3779b9
			if got, want := UpdateCRC(before, data), crc32.Update(before, crc32.MakeTable(crc32.Castagnoli), data); got != want {
				t.Fatalf("%d bytes: %08x, want %08x", n, got, want)
			}
		}
	}
}

// lz4Comparison decodes a block into so much room, beside the library, and reports whether both accept it.
func lz4Comparison(tb testing.TB) func(t *testing.T, block []byte, room int) bool {
	input, output, want := newFenced(tb), newFenced(tb), make([]byte, fencedBytes)
	return func(t *testing.T, block []byte, room int) bool {
		size, wantErr := lz4.UncompressBlock(block, want[:room])
		for i, dst := range output.ends(room) {
			src := input.ends(len(block))[i]
			copy(src, block)
			clear(dst)
			if n, err := decodeLZ4Block(dst, src); err != wantErr || !bytes.Equal(dst[:n], want[:size]) {
				t.Fatalf("%x into %d bytes:\n got %x, %v\nwant %x, %v", block, room, dst[:n], err, want[:size], wantErr)
			}
		}
		return wantErr == nil
	}
}

// drawLZ4Block makes a sound block with lengths and distances of all kinds, also those that no compressor writes.
func drawLZ4Block(random *rand.Rand) (block []byte, size int) {
	draw := func() int { return random.IntN([]int{2, 16, 16, 20, 40, 70, 600}[random.IntN(7)]) }
	appendMore := func(length int) {
		for length -= 15; length >= 0; length -= 255 {
			block = append(block, byte(min(length, 255)))
		}
	}
	for left := random.IntN(30); ; left-- {
		literals, match := max(draw(), 1-size), draw()*min(left, 1)
		block = append(block, byte(min(literals, 15)<<4|min(match, 15)))
		appendMore(literals)
		for range literals {
			block = append(block, byte(random.Uint32()))
		}
		size += literals
		if left == 0 {
			return block, size
		}
		block = binary.LittleEndian.AppendUint16(block, uint16(min(1+draw(), size)))
		appendMore(match)
		size += match + 4
	}
}

func TestLZ4BlocksAreDecodedAndRefusedAsByTheLibrary(t *testing.T) {
	accepted, random := lz4Comparison(t), rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		block, size := drawLZ4Block(random)
		if !accepted(t, block, size+100) || accepted(t, block, random.IntN(size)) {
			t.Fatalf("%x does not hold %d bytes", block, size)
		}
		accepted(t, block, size)
		cut := random.IntN(len(block))
		accepted(t, block[:cut], size)
		accepted(t, append(block[:cut:cut], bytes.Repeat([]byte{255}, 100)...), size) // a length without an end
		for range 4 {
			at := random.IntN(len(block))
			was := block[at]
			block[at] = []byte{0, 255, was + 1, byte(random.Uint32())}[random.IntN(4)]
			accepted(t, block, size+100)
			block[at] = was
		}
	}
}

func TestEachLZ4TokenAtEachDistanceFromTheEnds(t *testing.T) {
	compare := lz4Comparison(t)
	for token := range 256 {
		block := append(append([]byte{0xf0, 40 - 15}, make([]byte, 40)...), 1, 0) // something to match
		for range 30 {
			block = append(block, byte(token))
			block = append(block, make([]byte, token>>4+token>>4/15)...) // after a 15, one zero is more length
			block = append(block, 40, 0)
			block = append(block, make([]byte, token&15/15)...)
		}
		for n := range 130 {
			compare(t, block, n)
			compare(t, block[:n], 2000)
		}
	}
}

func FuzzLZ4Block(f *testing.F) {
	compare, random := lz4Comparison(f), rand.New(rand.NewPCG(3, 4))
	for range 20 {
		block, size := drawLZ4Block(random)
		f.Add(block, uint16(size))
	}
	f.Fuzz(func(t *testing.T, block []byte, room uint16) {
		compare(t, block[:min(len(block), fencedBytes)], int(room))
	})
}
