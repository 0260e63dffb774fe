package export

import (
	"context"
	"slices"
	"strings"
)

// coldClasses are the possible defaults of Google's buckets and Azure's accounts that bill for a minimum time.
var coldClasses = []string{"NEARLINE", "COLDLINE", "ARCHIVE", "Cool", "Cold"}

// reportColdClass warns once if the table's newest commit has been stored in a class with a minimum time. Without a
// catalog, the probe of the store finds such a default and avoids it. A catalog's credentials may not allow the probe.
func (e *Export) reportColdClass(ctx context.Context) {
	t := e.Table
	if t.classKnown || t.loaded.InDirectory || t.loaded.Current() == nil {
		return
	}
	storage := t.loaded.Storage
	key, err := storage.Key(t.loaded.Current().ManifestList)
	if err != nil || strings.HasPrefix(storage.Location, "s3") { // S3's buckets have no default class
		return
	}
	info, err := storage.Bucket.Stat(ctx, key)
	if err != nil { // the next commit asks again
		return
	}
	t.classKnown = true
	if slices.Contains(coldClasses, info.Class) {
		e.warn("the table's files get the bucket's default storage class %s, which bills each for 30 days or more, "+
			"although maintenance replaces most sooner: keep the table in a bucket with a standard default class", info.Class)
	}
}
