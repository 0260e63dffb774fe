package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

const (
	mib     = 1 << 20
	latency = 30 * time.Millisecond
)

func megabytesPerSecond(bytes int, began time.Time) int {
	return int(float64(bytes) / 1e6 / time.Since(began).Seconds())
}

func TestReadOfASmallObjectIsOneRequest(t *testing.T) {
	onEachStore(t, func(t *testing.T, w world) {
		data := randomBytes(1, mib)
		w.Put("a/x", data)
		content := opened(t, w.find("a/")[0])
		for _, reader := range []io.Reader{io.NewSectionReader(content, 0, mib), content, io.NewSectionReader(content, 0, 2*mib)} {
			if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, data) {
				t.Fatalf("read %d bytes: %v", len(got), err)
			}
		}
		if usage := w.TakeUsage(); usage.Gets != 1 || usage.Stats != 0 {
			t.Errorf("%+v", usage)
		}
	})
}

func TestReadAheadStartsSmallAndGrows(t *testing.T) {
	on(t, "s3", func(t *testing.T, w world) {
		data := randomBytes(1, 128*mib+5)
		w.Put("a/x", data)
		file := w.find("a/")[0]
		w.Latency = latency
		content := opened(t, file)
		_, err := io.CopyN(io.Discard, content, mib)
		must(t, err)
		time.Sleep(time.Second)
		if usage := w.TakeUsage(); usage.Bytes > mib+minRequestBytes {
			t.Errorf("the first MiB: %+v", usage)
		}
		must(t, content.Close())
		began := time.Now()
		wantContent(t, file, data)
		speed, usage := megabytesPerSecond(len(data), began), w.TakeUsage()
		t.Logf("%d MB/s, %+v", speed, usage)
		if speed < 250 || usage.Bytes != file.Size || usage.Gets > 135 {
			t.Fail()
		}
	})
}

// readColumns reads a file as a Parquet reader does: the footer, and then the columns of each row group side by side,
// leaving a small gap after each.
func readColumns(t *testing.T, content Content, data []byte, groupBytes, columns, pageBytes int, between func()) {
	page := make([]byte, pageBytes)
	read := func(position, size int) {
		if n, err := content.ReadAt(page[:size], int64(position)); n != size || !bytes.Equal(page[:n], data[position:position+n]) {
			t.Fatalf("read %d bytes at %d: %d, %v", size, position, n, err)
		}
	}
	_, err := io.ReadFull(content, page[:4096])
	must(t, err)
	read(len(data)-8, 8)
	read(len(data)-4000, 3992)
	columnBytes := groupBytes / columns
	for group := 0; group+groupBytes <= len(data); group += groupBytes {
		for done := 0; done < columnBytes-100; done += pageBytes {
			for column := range columns {
				read(group+column*columnBytes+done, min(pageBytes, columnBytes-100-done))
			}
			between()
		}
	}
}

func TestReadAtDownloadsInterleavedColumnsAboutOnce(t *testing.T) {
	data := randomBytes(1, 96*mib+5000)
	for _, shape := range []struct {
		groupBytes, columns, pageBytes, speed int
		ahead                                 bool
	}{
		{96 * mib, 8, mib, 100, true}, {96 * mib, 40, 4096, 40, true}, {48 * mib, 300, 8192, 5, false}, {2 * mib, 30, 4096, 150, false},
	} {
		on(t, "azure", func(t *testing.T, w world) {
			w.Put("a/x.parquet", data)
			files := w.find("a/")
			w.Latency = latency
			if shape.ahead {
				defer FetchAhead(t.Context(), files)()
			}
			content := opened(t, files[0])
			began, memory := time.Now(), int64(0)
			readColumns(t, content, data, shape.groupBytes, shape.columns, shape.pageBytes, func() {
				held := int64(0)
				for _, e := range content.(*objectContent).cache.extents {
					if e.download != nil {
						held += e.size()
					}
				}
				memory = max(memory, held)
			})
			speed, usage := megabytesPerSecond(len(data), began), w.TakeUsage()
			t.Logf("%+v: %d MB/s, %d MiB, %+v", shape, speed, memory/mib, usage)
			if usage.Bytes > int64(len(data))*11/10 || speed < shape.speed || memory > cacheBytes {
				t.Fail()
			}
		})
	}
}

func TestReadAtIsExactForConcurrentRandomReads(t *testing.T) {
	on(t, "gs", func(t *testing.T, w world) {
		data := randomBytes(1, 5*mib+3)
		w.Put("a/x", data)
		content := opened(t, w.find("a/")[0])
		var readers sync.WaitGroup
		for seed := range uint64(4) {
			readers.Go(func() {
				rng := rand.New(rand.NewPCG(seed, 0))
				for range 150 {
					position, p := rng.IntN(len(data)+10), make([]byte, 1+rng.IntN(1<<rng.IntN(22)))
					want := data[min(position, len(data)):min(position+len(p), len(data))]
					n, err := content.ReadAt(p, int64(position))
					if !bytes.Equal(p[:n], want) || n < len(p) && err != io.EOF || n == len(p) && err != nil {
						t.Errorf("read %d bytes at %d: %d, %v", len(p), position, n, err)
					}
				}
			})
		}
		readers.Wait()
	})
}

func TestReadNeverMixesVersions(t *testing.T) {
	old := randomBytes(1, 3*mib)
	onEachStore(t, func(t *testing.T, w world) {
		for _, change := range []struct {
			data  []byte
			event string
		}{{randomBytes(2, 3*mib), "replaced"}, {[]byte("short"), "replaced"}, {[]byte{}, "replaced"}, {nil, "deleted"}} {
			w.Put("a/x", old)
			file := w.find("a/")[0]
			content := opened(t, file)
			synctest.Wait()
			w.Put("a/x", change.data)
			got, err := io.ReadAll(content)
			if len(got) != mib || !bytes.HasPrefix(old, got) || !errors.Is(err, objectstore.ErrChanged) {
				t.Errorf("read %d bytes: %v", len(got), err)
			}
			must(t, content.Close())
			_, err = io.ReadAll(opened(t, file))
			wantError(t, err, file.Name, change.event)
		}
	})
	files, _, err := new(Finder).Find(t.Context(), "file://"+writeTree(t, "first"))
	must(t, err)
	content := opened(t, files[0])
	must(t, os.WriteFile("first", []byte("other text"), 0o600))
	_, err = io.ReadAll(content)
	wantError(t, err, files[0].Name, "replaced")
	must(t, os.Remove("first"))
	_, err = files[0].Open(t.Context())
	wantError(t, err, files[0].Name, "deleted")
}

func TestReadRetriesOrExplainsFailures(t *testing.T) {
	onEachStore(t, func(t *testing.T, w world) {
		data := randomBytes(1, 4*mib)
		w.Put("a/x", data)
		file := w.find("a/")[0]
		var requests atomic.Int32
		w.Reject = func(objectstore.Operation, string) int { return int(requests.Add(1)%2) * http.StatusServiceUnavailable }
		wantContent(t, file, data)
		if w.scheme == "gs" { // which has no archived objects, and explains that it sends no token to a mock
			return
		}
		for status, want := range map[int]string{http.StatusConflict: "lifecycle rule", http.StatusForbidden: "allowed to read the object"} {
			w.Reject = func(objectstore.Operation, string) int { return status }
			_, err := io.ReadAll(opened(t, file))
			wantError(t, err, file.Name, want)
		}
	})
}

func TestReadEndsWithCloseOrTheContext(t *testing.T) {
	on(t, "s3", func(t *testing.T, w world) {
		w.putNames("a/x")
		file := w.find("a/")[0]
		w.Latency = time.Hour
		for _, want := range []error{fs.ErrClosed, context.Canceled} {
			ctx, cancel := context.WithCancel(t.Context())
			content, err := file.Open(ctx)
			must(t, err)
			end, began := cancel, time.Now()
			if want == fs.ErrClosed {
				end = func() { content.Close() }
			}
			time.AfterFunc(time.Second, end)
			if _, err := content.Read(make([]byte, 1)); !errors.Is(err, want) || time.Since(began) != time.Second {
				t.Errorf("after %s: %v, want %v", time.Since(began), err, want)
			}
			must(t, content.Close())
			cancel()
		}
	})
}

func (w world) putMany(count int, data []byte) []*File {
	for i := range count {
		w.Put(fmt.Sprintf("a/%05d", i), data)
	}
	files := w.find("a/")
	w.TakeUsage()
	return files
}

func TestFetchAheadGetsEachSmallObjectOnce(t *testing.T) {
	on(t, "gs", func(t *testing.T, w world) {
		data := randomBytes(1, 2000)
		files := w.putMany(9999, data)
		w.Latency = latency
		began := time.Now()
		defer FetchAhead(t.Context(), files)()
		for i := 0; i < len(files); i += 3 {
			for _, j := range []int{2, 0, 2} { // out of order, one twice and one never
				wantContent(t, files[i+j], data)
			}
		}
		took, usage := time.Since(began), w.TakeUsage()
		t.Logf("%s, %+v", took, usage)
		if took > 5*time.Second || usage.Gets > len(files) || usage.MostInFlight > objectstore.MaxConnections {
			t.Fail()
		}
	})
}

func TestFetchAheadLeavesNoPauseBetweenObjects(t *testing.T) {
	const bytesPerSecond = 150e6
	for _, size := range []int{300_000, 3 * mib, 9 * mib, 30 * mib} {
		on(t, "azure", func(t *testing.T, w world) {
			files := w.putMany(90*mib/size, make([]byte, size))
			w.Latency = latency
			defer FetchAhead(t.Context(), files)()
			time.Sleep(time.Second)
			early := w.TakeUsage().Bytes
			if early > aheadBytes {
				t.Errorf("objects of %d bytes: %d bytes were fetched ahead", size, early)
			}
			var waited time.Duration
			p := make([]byte, 64<<10)
			for _, file := range files {
				content := opened(t, file)
				for n, err := 0, error(nil); err != io.EOF; {
					must(t, err)
					time.Sleep(time.Duration(n) * time.Second / bytesPerSecond)
					began := time.Now()
					n, err = content.Read(p)
					waited += time.Since(began)
				}
				must(t, content.Close())
			}
			if usage := w.TakeUsage(); waited > 0 || early+usage.Bytes != int64(size*len(files)) {
				t.Errorf("objects of %d bytes: waited %s, %+v", size, waited, usage)
			}
		})
	}
}

func TestFetchAheadDoesNotPassOnItsFailures(t *testing.T) {
	on(t, "s3", func(t *testing.T, w world) {
		data := randomBytes(1, 2*mib)
		files := w.putMany(40, data)
		w.Reject = func(objectstore.Operation, string) int { return http.StatusInternalServerError }
		stop := FetchAhead(t.Context(), files)
		time.Sleep(time.Hour)
		w.Reject, w.Latency = nil, latency
		wantContent(t, files[0], data)
		wantContent(t, files[20], data)
		wantContent(t, files[1], data)
		content := opened(t, files[30])
		stop()
		if got, err := io.ReadAll(content); err != nil || !bytes.Equal(got, data) {
			t.Errorf("after the stop: %d bytes, %v", len(got), err)
		}
		wantContent(t, files[31], data)
	})
}
