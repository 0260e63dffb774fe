//go:build integration && long

package process

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
)

// heapParts divides a live heap, in bytes. The first three parts are bounded. They are much larger than the rest and
// vary with the load, so they would hide a leak or look like one.
type heapParts struct {
	pebble      float64 // memtables and caches, which take hours to reach their limit
	connections float64 // the buffers of HTTP connections to the object store, including idle ones
	codecs      float64 // compression state, which is pooled
	other       float64
}

// liveHeap measures a node's heap after a garbage collection.
func (s *soak) liveHeap(node *Node) (parts heapParts) {
	s.await("read the heap profile", func(ctx context.Context) error {
		profile, err := requestAsAdmin(ctx, node.HTTP, "/debug/pprof/heap?gc=1&debug=1", nil)
		if err != nil {
			return err
		}
		if parts = heapPartsOf(string(profile)); parts.other == 0 {
			return fmt.Errorf("the heap profile has no samples: %.200q", profile)
		}
		return nil
	})
	return parts
}

// heapPartsOf estimates the parts from the samples of a heap profile in text form. It does not use the profile's
// HeapAlloc, which includes the garbage that was allocated during the collection.
func heapPartsOf(profile string) (parts heapParts) {
	const samplingRate = 512 << 10
	for sample := range strings.SplitSeq(profile, "\n\n") {
		if strings.HasPrefix(sample, "heap profile:") {
			_, sample, _ = strings.Cut(sample, "\n")
		}
		var objects, bytes float64
		if _, err := fmt.Sscanf(sample, "%f: %f", &objects, &bytes); err != nil || objects == 0 {
			continue
		}
		part := &parts.other
		switch {
		case strings.Contains(sample, "/internal/manual.New"):
			part = &parts.pebble
		case strings.Contains(sample, "net/http.(*Transport).dialConn"):
			part = &parts.connections
		case strings.Contains(sample, "github.com/klauspost/compress/"):
			part = &parts.codecs
		}
		*part += bytes / (1 - math.Exp(-bytes/objects/samplingRate))
	}
	return parts
}

func TestLongSoakDividesTheHeap(t *testing.T) {
	sample := func(mebibytes int, function string) string {
		return fmt.Sprintf("1: %[1]d [1: %[1]d] @ 0x1\n#\t0x1\t%s+0x1\n\n", mebibytes*mebibyte, function)
	}
	const memtable = "github.com/cockroachdb/pebble/v2/internal/manual.New"
	got := heapPartsOf("heap profile: 5: 1 [5: 1] @ heap/1048576\n" + sample(32, memtable) + sample(33, "bufio.NewWriterSize") +
		sample(34, "net/http.(*Transport).dialConn") + sample(35, "github.com/klauspost/compress/zstd.NewWriter") +
		sample(36, memtable) + "\n# runtime.MemStats\n# HeapAlloc = 1\n")
	want := heapParts{pebble: 68 * mebibyte, connections: 34 * mebibyte, codecs: 35 * mebibyte, other: 33 * mebibyte}
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
