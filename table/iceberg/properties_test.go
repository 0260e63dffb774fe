package iceberg

import (
	"context"
	"errors"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore"
)

func TestPropertiesDecideHowManyVersionsStay(t *testing.T) {
	for _, test := range []struct {
		name, value string
		want        int
	}{
		{PropertyGC, "false", 70}, {PropertyDeleteVersions, "FALSE", 70}, {PropertyDeleteVersions, "true", 11},
		{PropertyPreviousVersions, "25", 26}, {PropertyPreviousVersions, "1", 11}, {PropertyPreviousVersions, "many", 70},
	} {
		bucket, catalog := create(t, "")
		stale := must(WithProperties(t.Context(), catalog, must(catalog.Load(t.Context())), map[string]string{test.name: test.value}))
		table := advance(t, catalog, 68)
		if sizes, _, _ := catalog.versions(t.Context(), 0); len(sizes) != test.want {
			t.Errorf("%v: %d versions", test, len(sizes))
		}
		if _, err := open(bucket).Commit(t.Context(), stale, Commit{}); !errors.Is(err, ErrConflict) {
			t.Errorf("%v: a stale writer gets %v", test, err)
		}
		must(WithProperties(t.Context(), catalog, table, map[string]string{test.name: ""}))
		if test.want > 11 {
			if sizes, _, _ := catalog.versions(t.Context(), 0); len(sizes) != 11 {
				t.Errorf("%v: %d versions without the property", test, len(sizes))
			}
		}
	}
}

type listCounter struct {
	objectstore.Bucket
	listed int
}

func (c *listCounter) List(ctx context.Context, prefix, after string, visit func(objectstore.ObjectInfo) error) error {
	return c.Bucket.List(ctx, prefix, after, func(info objectstore.ObjectInfo) error {
		c.listed++
		return visit(info)
	})
}

func TestPropertiesThatKeepAllVersionsDoNotMakeCommitsListThem(t *testing.T) {
	memory, _ := create(t, "")
	bucket := &listCounter{Bucket: memory}
	catalog := open(bucket)
	must(WithProperties(t.Context(), catalog, must(catalog.Load(t.Context())), map[string]string{PropertyGC: "false"}))
	advance(t, catalog, 430)
	bucket.listed = 0
	advance(t, catalog, 1)
	if bucket.listed > 60 {
		t.Errorf("a load and a commit list %d versions", bucket.listed)
	}
	for _, hint := range []int{433, 425, 300, 1, 900} {
		bucket.listed = must(0, catalog.writeHint(t.Context(), hint))
		got := must(open(bucket).Load(t.Context())).MetadataLocation
		if got != catalog.storage.Path(versionKey(433)) || hint == 433 && bucket.listed > manyVersions+30 {
			t.Errorf("with the hint %d, a new process lists %d versions and loads %s", hint, bucket.listed, got)
		}
	}
}
