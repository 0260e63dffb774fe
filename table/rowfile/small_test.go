package rowfile

import (
	"fmt"
	"io"
	"math"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/gzip"
)

// smallFiles returns files of ten rows, and of about 1 KB if they are not compressed.
func smallFiles() map[string]string {
	const schema = `{"type":"record","name":"r","fields":[{"name":"n","type":"int"},{"name":"city","type":"string"},{"name":"note","type":"string"}]}`
	lines, table, block, note := "", "n,city,note\n", "", strings.Repeat("x", 70)
	for i := range 10 {
		lines += fmt.Sprintf(`{"n":%d,"city":"Oslo","note":%q}`+"\n", i, note)
		table += fmt.Sprintf("%d,Oslo,%s\n", i, note)
		block += long(i) + sized("Oslo") + sized(note)
	}
	return map[string]string{
		"jsonl": lines, "csv": table, "gzip": packed(gzip.NewWriter, lines), "zstd": packed(zstdWriter, lines),
		"avro": avroHeader(schema, "deflate") + avroBlock(10, deflated(block)), "dump": strings.Repeat(kcatRow, 10),
	}
}

func readSmall(file string, cache *Cache, p *Piece) error {
	r, err := Open(strings.NewReader(file), Options{Cache: cache, Dumps: DetectDumps})
	if err != nil {
		return err
	}
	defer r.Close()
	if err := r.Next(p); err != nil {
		return err
	}
	if err := r.Decode(p, func(row *Row) error { return row.Err }); err != nil {
		return err
	}
	if err := r.Next(new(Piece)); err != io.EOF || p.Len() != 10 {
		return fmt.Errorf("%d rows, and then %w", p.Len(), err)
	}
	return nil
}

func BenchmarkSmallFiles(b *testing.B) {
	for name, file := range smallFiles() {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for cache := new(Cache); b.Loop(); {
				if err := readSmall(file, cache, new(Piece)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestSmallFilesAllocateLittle(t *testing.T) {
	for name, file := range smallFiles() {
		cache, least, p := new(Cache), uint64(math.MaxUint64), new(Piece)
		for range 30 { // a pool may lose what it holds
			p.text = make([]byte, pieceBytes) // as if it came from a large file
			least = min(least, allocated(func() {
				if err := readSmall(file, cache, p); err != nil {
					t.Fatal(err)
				}
			}))
		}
		if held := cap(p.text) + cap(p.decoded); least > 32<<10 || held > 3<<10 {
			t.Errorf("%s: %d bytes were allocated, and the piece holds %d", name, least, held)
		}
	}
}

func TestSmallFilesShareACacheConcurrently(t *testing.T) {
	var running sync.WaitGroup
	cache, files := new(Cache), smallFiles()
	for range 4 {
		running.Go(func() {
			for range 20 {
				for name, file := range files {
					if err := readSmall(file, cache, new(Piece)); err != nil {
						t.Errorf("%s: %v", name, err)
					}
					if readSmall(file[:len(file)-9], cache, new(Piece)) == nil && name != "csv" {
						t.Errorf("%s: a truncated file passes", name)
					}
				}
			}
		})
	}
	running.Wait()
}

func TestSamplesStaySmallIfAllHeadersDiffer(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	var samples Samples
	before := heap()
	for i := range 40_000 {
		r, err := Open(strings.NewReader(fmt.Sprintf("a,b,c,day%d\n1,2,3,4\n", i)), Options{Delimiter: ','})
		if err != nil {
			t.Fatal(err)
		}
		samples.Add(r)
	}
	if held := heap() - before; held > maxSamplesBytes {
		t.Errorf("the samples hold %d bytes", held)
	}
	r, err := Open(strings.NewReader("a,last\n1,x\n"), Options{})
	samples.Add(r)
	samples.Apply(r)
	rows, err := describeRows(r, err, func(row *Row) string { return string(row.Value) })
	expectRows(t, rows, err, `{"a":1,"last":"x"}`, "")
}
