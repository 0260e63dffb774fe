//go:build integration

package backup

import (
	"fmt"
	"testing"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/integration/testbed"
)

// The newest point reaches a copy of the bucket between two attempts. The first one has aborted the transaction in one
// partition, at the offset at which the newest point has the commit marker.
func TestRestoreNamesAPartitionThatWasConvertedForAnotherPoint(t *testing.T) {
	inCluster(t, 1, nil, func(c *testbed.Cluster) {
		splitTransaction(c)
		loseRecord(c) // otherwise the second attempt keeps the point of the first
		report := restore(c, firn.RestoreOptions{})
		testbed.ExpectEqual(c.T, "records", committed(c, "t", 0)+committed(c, "t", 1), "b")
		testbed.ExpectEqual(c.T, "named partitions", fmt.Sprint(inexact(c, report)),
			"[t-0: an interrupted restore has converted it for another restore point]")
	})
}
