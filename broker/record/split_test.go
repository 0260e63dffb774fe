package record

import (
	"slices"
	"testing"
)

func TestThePartOfABatchKeepsOffsetsTimestampsAndSequences(t *testing.T) {
	b := NewBuilder(BuilderOptions{BaseOffset: 10, ProducerID: 7, BaseSequence: 20, Codec: Zstd})
	b.Append(100, []byte("a"), []byte("x"))
	b.AppendAt(2, 90, nil, []byte{}, Header{Key: "h"})
	b.AppendAt(3, 120, []byte("c"), nil)
	whole := b.Build()
	part, err := whole.From(11)
	if err != nil || part.VerifyCRC() != nil || part.Size() != len(part) {
		t.Fatalf("got %v: %v", part, err)
	}
	if part.BaseOffset() != 11 || part.LastOffset() != 13 || part.LastSequence() != 23 || part.ProducerID() != 7 {
		t.Errorf("got %v", part)
	}
	if got, want := describeAll(t, part), describeAll(t, whole)[1:]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
