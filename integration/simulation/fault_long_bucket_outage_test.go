//go:build integration

package simulation

import (
	"time"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
)

// longBucketOutage keeps the bucket unreachable for minutes. Clients write at first, so that uploads are pending.
func longBucketOutage(e *episode) {
	repair := e.breakBucket(nil, objectstoretest.Rule{When: objectstoretest.Always(), Then: objectstoretest.Refuse()})
	time.Sleep(5 * e.session)
	e.keepQuiet(between(e.random, 4*time.Minute, 12*time.Minute))
	repair()
}
