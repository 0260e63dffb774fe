package objectstore_test

import (
	"errors"
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

func TestETagOfAListingIsComparedWithThatOfADownload(t *testing.T) {
	listed, header := time.Unix(1e9, 5e8), time.Unix(1e9, 0)
	for _, test := range []struct {
		listedTag, tag string
		modified       time.Time
		changed        bool
	}{
		{`"a"`, `"a"`, header.Add(time.Hour), false},
		{`a`, `W/"a"`, header, false},
		{`"a"`, `"b"`, header, true},
		{`"a"`, ``, header, false},
		{``, `""`, header, false},
		{``, `"a"`, header, false},
		{``, ``, header.Add(time.Second), true},
		{``, ``, time.Time{}, false},
	} {
		ctx := objectstore.WithETag(t.Context(), objectstore.ETag(test.listedTag, listed))
		err := objectstore.CheckETag(ctx, "bucket", "key", test.tag, test.modified)
		if errors.Is(err, objectstore.ErrChanged) != test.changed {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
