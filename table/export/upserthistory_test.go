package export

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
)

// stalledUpload lets something happen before its first data file is stored.
type stalledUpload struct {
	objectstore.Bucket
	meanwhile func()
}

func (s *stalledUpload) Put(ctx context.Context, key string, body io.ReaderAt, size int64, o objectstore.PutOptions) error {
	if meanwhile := s.meanwhile; strings.HasPrefix(key, "data/") && meanwhile != nil {
		s.meanwhile = nil
		meanwhile()
	}
	return s.Bucket.Put(ctx, key, body, size, o)
}

func TestAnOvertakenRunDoesNotReplaceANewerHistory(t *testing.T) {
	w := newKeyedWorld(t, 2)
	w.clock = 100
	w.put(0, "first", "")
	w.put(0, "stays", "v")
	_, err := w.try(&stalledUpload{w.bucket, func() {
		w.export()
		w.put(0, "k", "")
		w.export()
	}})
	must(t, err)
	w.clock = 0
	w.put(1, "k", "older")
	delete(w.model, "k")
	w.export()
	w.checkState()
}

func TestAnOvertakenRunDoesNotRestoreTheHashOfAnErasedKey(t *testing.T) {
	w := newKeyedWorld(t, 2)
	w.put(0, "erased", "")
	w.put(0, "stays", "v")
	w.export()
	stored := func() []byte {
		h, err := (&historyFile{ledger: Ledger{Bucket: w.bucket}, key: w.keys("_firn/upserts-")[0]}).read(t.Context())
		must(t, err)
		return h.Removals
	}
	erased := string(stored())
	w.put(0, "other", "")
	w.put(0, "new", "v")
	_, err := w.try(&stalledUpload{w.bucket, func() {
		_, err := w.process(w.bucket).Erase(t.Context(), w.wanted(), Erasure{ID: "e", Selects: func(int32, int64, []byte) bool { return true }})
		must(t, err)
	}})
	must(t, err)
	if strings.Contains(string(stored()), erased) {
		t.Error("the hash of the key is back")
	}
	w.checkState()
}

func TestErasureLeavesAWarningOfDeletedKeysThatReturn(t *testing.T) {
	w := newKeyedWorld(t, 2)
	w.clock = 100
	w.put(0, "deleted", "")
	w.put(0, "stays", "v")
	w.export()
	for _, id := range []string{"first", "second"} {
		_, err := w.process(w.bucket).Erase(t.Context(), w.wanted(), Erasure{ID: id, Selects: func(int32, int64, []byte) bool { return false }})
		must(t, err)
	}
	w.put(1, "newer", "v")
	w.export()
	w.checkNoted("deleted keys may have returned", false)
	w.clock = 0
	w.put(1, "deleted", "older")
	w.export()
	w.checkNoted("deleted keys may have returned", true)
}
