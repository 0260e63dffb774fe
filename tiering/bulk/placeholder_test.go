package bulk

import (
	"errors"
	"testing"

	"github.com/firnlog/firn/metastore/command"
)

func TestAPlaceholderIsNotReadAsAnEmptyObject(t *testing.T) {
	h := newHistory(t, 1, 1)
	h.addRandom(0, 10*kib, kib)
	h.addRandom(0, 10*kib, kib)
	entry := h.snapshot.Partitions[0].Items[0].(command.SegmentEntry)
	entry.UploadID, entry.Flags, entry.DataBytes = command.Complement(entry.UploadID), 0, 0
	entry.ObjectBytes, entry.TailBytes = command.PlaceholderBytes, command.PlaceholderBytes
	h.snapshot.Partitions[0].Items[0] = entry
	got, err := collect(t.Context(), NewReader(Options{Bucket: h.bucket, Snapshot: h.snapshot}), h.snapshot.Ranges())
	if gone, ok := errors.AsType[*GoneError](err); !ok || gone.Next != 0 || len(got.records) > 0 {
		t.Errorf("read %d records with the error %v", len(got.records), err)
	}
}
