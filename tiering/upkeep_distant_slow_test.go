//go:build integration

package tiering_test

import (
	"testing"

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
