package export

import (
	"context"
	"testing"

	"github.com/firnlog/firn/table/iceberg"
	"github.com/firnlog/firn/tiering/objectstore"
)

// inClass is a bucket whose objects have a storage class.
type inClass struct {
	objectstore.Bucket
	class string
}

func (b inClass) Stat(ctx context.Context, key string) (objectstore.ObjectInfo, error) {
	info, err := b.Bucket.Stat(ctx, key)
	info.Class = b.class
	return info, err
}

// alwaysViewed is a catalog whose commits also return the table as its view shows it.
type alwaysViewed struct{ viewed }

func (s alwaysViewed) Commit(ctx context.Context, base *iceberg.Table, commit iceberg.Commit) (*iceberg.Table, error) {
	if _, err := s.viewed.Commit(ctx, base, commit); err != nil {
		return nil, err
	}
	return s.Load(ctx)
}

func TestAColdDefaultClassOfACatalogsTableIsReportedOnce(t *testing.T) {
	for class, cold := range map[string]bool{"COLDLINE": true, "Cool": true, "STANDARD": false, "": false} {
		w := newTableWorld(t, 1)
		e := w.process(w.bucket)
		directory := iceberg.NewDirectory(iceberg.NewStorage("gs://lake/t", inClass{w.bucket, class}))
		e.Table.Catalog = alwaysViewed{viewed{directory, func(table *iceberg.Table) { table.InDirectory = false }}}
		for _, warns := range []bool{cold, false} {
			w.notes = nil
			w.add(0, "a")
			_, err := e.All(t.Context(), cluster{w}, w.wanted())
			must(t, err)
			w.checkNoted("default storage class "+class, warns)
		}
	}
}
