package manifest_test

import (
	"math"
	"slices"
	"testing"

	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/manifest"
	"github.com/firnlog/firn/tiering/segment"
)

func TestUnreferencedLeavesOutWhatIsOrMayBeListed(t *testing.T) {
	s, entries := newStore(t), segments(20)
	s.set(entries)
	s.seal(manifest.Shape{Head: 4, Leaf: 4, Node: 100})
	m := s.manifests(0) // without a cache, so that the loss of a leaf shows
	tree := s.tree(m)
	first, last, leaf := tree.Key(entries[0]), tree.Key(entries[19]), tree.Key(tree.Items()[0])
	early, late, original := first, last, last
	early.UploadID, late.UploadID, original.UploadID = uploadOf(100), uploadOf(101), command.Complement(last.UploadID)
	keys := []segment.Key{first, leaf, early, last, late, original}
	expect := func(from int64, unreadable bool, want ...manifest.Unlisted) {
		t.Helper()
		got, err := s.tree(m).Unreferenced(t.Context(), keys, from, math.MaxInt64)
		if !slices.Equal(got, want) || (err != nil) != unreadable || manifest.IsUnreadable(err) != unreadable {
			t.Errorf("from offset %d: got %v, %v, want %v", from, got, err, want)
		}
	}
	atEnd := []manifest.Unlisted{{Key: late}, {Key: original, Kept: true}}
	expect(0, false, append([]manifest.Unlisted{{Key: early}}, atEnd...)...)
	expect(first.EndOffset, false, append([]manifest.Unlisted{{Key: first}, {Key: early}}, atEnd...)...)
	if err := s.bucket.Delete(t.Context(), leaf.String()); err != nil {
		t.Fatal(err)
	}
	expect(0, true, atEnd...)
}
