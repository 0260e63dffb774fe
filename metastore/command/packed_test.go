package command_test

import (
	"testing"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

func TestPackedItemsHaveVersion2(t *testing.T) {
	entry := command.SegmentEntry{
		EndOffset: 1, UploadID: kafka.UUID{1}, DataBytes: 1000, TailBytes: 50, ObjectBytes: 250, Flags: command.Packed,
	}.WithOrigin(3)
	reference := command.Reference{
		Level: command.LevelLeaf, EndOffset: 1, UploadID: kafka.UUID{2}, Segments: 1, SealedBytes: 1, DataBytes: 1000,
		ObjectBytes: 250, Flags: command.Summarize([]command.Item{entry}).Flags,
	}
	for _, item := range []command.Item{entry, reference} {
		data := item.AppendTo(nil)
		if parsed, err := command.ParseItem(data); data[0] != 2 || parsed != item {
			t.Errorf("version %d, parsed as %+v: %v", data[0], parsed, err)
		}
		for _, change := range [][2]byte{{0, 1}, {0, 3}, {3, 0}} { // the version must match the flag
			data := item.AppendTo(nil)
			data[change[0]] = change[1]
			if _, err := command.ParseItem(data); err == nil {
				t.Errorf("%T is accepted with byte %d set to %d", item, change[0], change[1])
			}
		}
	}
	for _, size := range []int64{50, 1050} {
		wrong := entry
		wrong.ObjectBytes = size
		if wrong.Validate() == nil {
			t.Errorf("a packed object of %d bytes is accepted", size)
		}
	}
}
