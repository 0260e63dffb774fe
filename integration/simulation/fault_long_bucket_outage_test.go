package simulation

import (
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// longBucketOutage keeps the bucket unreachable for minutes. Clients write at first, so that uploads are pending.
func longBucketOutage(e *episode) {
	repair := e.breakBucket(nil, objectstore.Rule{When: objectstore.Always(), Then: objectstore.Refuse()})
	time.Sleep(5 * e.session)
	e.keepQuiet(between(e.random, 4*time.Minute, 12*time.Minute))
	repair()
}
