package importer

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/firnlog/firn/internal/limit"
	"github.com/firnlog/firn/table/rowfile"
)

const (
	// sumBytes is the block size for the checksums in a file's fingerprint.
	sumBytes = 256 << 10
	// keptFileBytes is the size of the largest file that stays in memory after its fingerprint was taken, and keptBytes
	// limits all such files together. Opening a file this small costs more than reading it.
	keptFileBytes = 16 << 10
	keptBytes     = 16 << 20
	// filesPerTask is the number of small inputs that one goroutine works on before the next ones are started.
	filesPerTask = 32
)

// fingerprint identifies an input across runs. Each field is the beginning of a hash.
type fingerprint struct {
	content [8]byte // of a local file's bytes, or of an object's key, size and ETag
	variant [4]byte // of the directory fields, or of the name in a sink's tree; zero if there are none
	path    [5]byte // of the location, which finds a file that has changed
}

// hashOf returns the SHA-256 of lines of text.
func hashOf(lines ...string) []byte {
	var text []byte
	for _, line := range lines {
		text = append(append(text, line...), '\n')
	}
	sum := sha256.Sum256(text)
	return sum[:]
}

// tag returns eight characters that tell inputs with the same base name apart.
func (in *input) tag() string {
	if in.page != nil && in.page.single {
		return in.page.group[len(namePrefix):][:8]
	}
	return hex.EncodeToString(hashOf(string(in.content[:]), string(in.variant[:]))[:4])
}

// takeFingerprints reads all local files. It hashes their whole content, so that a file that differs only in the middle
// is not mistaken for one already imported. If the topic exists, it also finds the names of version 1 positions.
func (j *job) takeFingerprints(ctx context.Context, exists bool) error {
	var kept atomic.Int64
	take := func(ctx context.Context, inputs []*input) (struct{}, error) {
		for _, in := range inputs {
			var old string
			if exists && !in.remote() {
				old = fmt.Sprintf("%s\n%x\n%s\n", j.topic.name, j.topic.id[:], j.id)
			}
			if err := in.takeFingerprint(ctx, old, &kept); err != nil {
				return struct{}{}, fmt.Errorf("%s: %w", in.name, err)
			}
		}
		return struct{}{}, nil
	}
	tasks := limit.Each(slices.Collect(slices.Chunk(j.inputs, filesPerTask)))
	for _, err := range limit.Ordered(ctx, limit.Window[[]*input]{Items: runtime.GOMAXPROCS(0) + 1}, tasks, take) {
		if err != nil {
			return err
		}
	}
	return nil
}

// takeFingerprint sets the input's fingerprint. If oldHeader is not empty, it also sets oldName.
func (in *input) takeFingerprint(ctx context.Context, oldHeader string, kept *atomic.Int64) error {
	if in.stream != nil {
		copy(in.content[:], hashOf(rand.Text()))
		return nil
	}
	content, old := sha256.New(), sha256.New()
	_, _ = io.WriteString(old, oldHeader)
	for _, f := range in.files {
		if f.Remote() {
			fmt.Fprintf(content, "%s\n%d\n%s\n", f.Path(), f.Size, f.ETag)
			continue
		}
		keep := f.Size <= keptFileBytes && kept.Add(f.Size) <= keptBytes
		if err := f.sum(ctx, io.MultiWriter(content, old), keep); err != nil {
			return err
		}
	}
	copy(in.content[:], content.Sum(nil))
	copy(in.path[:], hashOf(in.files[0].Path()))
	if len(in.constants) > 0 {
		copy(in.variant[:], withConstants("", in.constants))
	}
	if oldHeader != "" {
		in.oldName = hex.EncodeToString(old.Sum(nil)[:16])
	}
	return nil
}

// withConstants extends a name with the fields that a file's directories add to its rows.
func withConstants(name string, constants []rowfile.Constant) []byte {
	lines := []string{name}
	for _, c := range constants {
		if c.Text == nil {
			lines = append(lines, fmt.Sprintf("%x", c.Name))
		} else {
			lines = append(lines, fmt.Sprintf("%x=%x", c.Name, c.Text))
		}
	}
	return hashOf(lines...)[:16]
}

// sum writes one line to digest for each block of a file, with the block's size and two different CRC-32 checksums. The
// two provide 64 bits, and are much faster to compute than SHA-256. If keep is true, the content stays in memory.
func (f *file) sum(ctx context.Context, digest io.Writer, keep bool) error {
	content, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer content.Close()
	castagnoli, block := crc32.MakeTable(crc32.Castagnoli), make([]byte, min(f.Size+1, sumBytes))
	for filled := 0; ctx.Err() == nil; {
		n, err := io.ReadFull(content, block[filled:])
		if n += filled; err == nil && n < sumBytes { // the file has grown since it was listed
			block, filled, keep = slices.Grow(block, sumBytes-n)[:sumBytes], n, false
			continue
		}
		fmt.Fprintf(digest, "%d %08x %08x\n", n, crc32.ChecksumIEEE(block[:n]), crc32.Checksum(block[:n], castagnoli))
		filled = 0
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			if keep {
				f.kept = block[:n]
			}
			return nil
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// textSum returns the checksum of a row's content.
func textSum(castagnoli *crc32.Table, row *rowfile.Row) uint32 {
	sum := crc32.Checksum(row.Text, castagnoli)
	if row.Record != nil && len(row.Text) == 0 {
		sum = crc32.Update(crc32.Update(sum, castagnoli, row.Record.Key), castagnoli, row.Record.Value)
	}
	return sum
}

// rowSum returns the checksum of a row and its number. The checksum of several rows is the sum of theirs, so pieces can
// be decoded in parallel.
func rowSum(castagnoli *crc32.Table, row *rowfile.Row) uint32 {
	return withNumber(row.Number, textSum(castagnoli, row))
}

func withNumber(number int64, sum uint32) uint32 {
	// The finalizer of SplitMix64, without which the sum would not notice that two rows have changed places.
	mixed := uint64(number)<<32 | uint64(sum)
	mixed = (mixed ^ mixed>>30) * 0xbf58476d1ce4e5b9
	mixed = (mixed ^ mixed>>27) * 0x94d049bb133111eb
	return uint32(mixed ^ mixed>>31)
}

// line is the text of a row, with the checksum of the rows before it.
type line struct {
	text   []byte
	before uint32
}

// completes reports whether the input has an entry's rows, except that the last has become longer. So the run that
// imported it has read the file while that line was being written. sumRows must have reached it.
func (in *input) completes(e *entry) bool {
	last, castagnoli, sum := in.lines[e.row], crc32.MakeTable(crc32.Castagnoli), uint32(0)
	for i := 0; i < len(last.text)-1 && !e.cut && in.sums[e.row] != e.sum; i++ {
		if sum = crc32.Update(sum, castagnoli, last.text[i:i+1]); last.before+withNumber(e.row, sum) == e.sum {
			return true
		}
	}
	return false
}

// sumRows adds to in.sums the checksums of the input's rows up to and including each of the given numbers.
func (j *job) sumRows(ctx context.Context, in *input, lasts []int64) error {
	if len(lasts) == 0 {
		return nil
	}
	defer in.close()
	if err := j.open(ctx, in); err != nil {
		return err
	}
	slices.Sort(lasts)
	if in.sums == nil {
		in.sums, in.lines = map[int64]uint32{}, map[int64]line{}
	}
	castagnoli, sum := crc32.MakeTable(crc32.Castagnoli), uint32(0)
	reach := func(number int64) {
		for ; len(lasts) > 0 && lasts[0] <= number; lasts = lasts[1:] {
			in.sums[lasts[0]] = sum
		}
	}
	for piece := new(rowfile.Piece); len(lasts) > 0; {
		if err := in.reader.Next(piece); err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		err := in.reader.Decode(piece, func(row *rowfile.Row) error {
			reach(row.Number - 1)
			if len(lasts) > 0 && lasts[0] == row.Number && in.reader.Unit() == "line" {
				in.lines[row.Number] = line{slices.Clone(row.Text), sum}
			}
			sum += rowSum(castagnoli, row)
			reach(row.Number)
			return ctx.Err()
		})
		if err != nil {
			return err
		}
	}
	reach(math.MaxInt64)
	return nil
}
