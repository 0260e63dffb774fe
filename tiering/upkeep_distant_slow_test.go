//go:build integration

package tiering_test

import (
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore/objectstoretest"
	"github.com/firnlog/firn/tiering/verify"
)

func TestBackgroundJobsReadTheBlocksOfALargeObjectConcurrently(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		u := startUpkept(t, largeObject, objectstoretest.Delay(roundTrip))
		u.expectRoundTrips("verifying", u.verify(verify.Data), 7)
		u.expectRoundTrips("the dry run", u.dryRun(), 12)
		u.expectRoundTrips("compaction", u.compact(), 5)
		u.expectRoundTrips("packing", u.repack(), 5)
		u.verify(verify.Data)
	})
}

func TestBackgroundJobsMakeTheirRequestsConcurrently(t *testing.T) {
	for name, shape := range map[string]upkeepShape{"many partitions": manyPartitions, "many objects": manyObjects} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				u := startUpkept(t, shape, objectstoretest.Delay(roundTrip))
				for _, depth := range verify.Depths() {
					u.expectRoundTrips("verifying "+string(depth), u.verify(depth), 4)
				}
				u.expectRoundTrips("the dry run", u.dryRun(), 8)
				rewriting, verifying, collecting := u.erase()
				u.expectRoundTrips("rewriting", rewriting, 12)
				u.expectRoundTrips("the second pass", verifying, 10)
				u.expectRoundTrips("collecting", collecting, 50)
				u.expectRoundTrips("packing", u.repack(), 4)
				u.expectRoundTrips("merging", u.merge(), 4)
				u.sleep(time.Minute)
				u.verify(verify.Data)
			})
		})
	}
}
