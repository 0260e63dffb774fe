//go:build integration

package importer

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

func TestBucketOfEveryKindIsImportedWithoutDownloadingFinishedObjects(t *testing.T) {
	u, bucket := newUser(t), objectstoretest.NewArchive(t).Listen()
	var rows string
	put := func(n int) {
		row := fmt.Sprintf(`{"n":%d}`+"\n", n)
		bucket.Put(fmt.Sprintf("logs/%d.json.gz", n), []byte(zipped(row)))
		rows += row
	}
	for n := range 100 {
		put(n)
	}
	for _, scheme := range []string{"s3", "minio", "azure", "gs"} {
		line := fmt.Sprintf("import %s %s --create", scheme, bucket.URL(scheme, "logs/"))
		u.firn(line, 0)
		first := bucket.TakeUsage()
		put(1000 + len(rows))
		u.firn(line, 0, "imported 1 record")
		// The first objects are also downloaded for the survey.
		if second := bucket.TakeUsage(); first.Gets > 104+surveyedObjects || second.Gets > 2 {
			t.Errorf("%s: the first run has used %+v, and the second %+v", scheme, first, second)
		}
		u.has(scheme, "%v", rows)
	}
}
