package tier

import (
	"fmt"
	"slices"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// rewarmPerGiB is what one read of a cold object adds to Amazon's bill for Intelligent-Tiering, in dollars: it spends
// 30 days at $0.023 and 60 days at $0.0125 per GiB and month instead of at $0.004.
const rewarmPerGiB = 0.036

// explainListing says what a verification of some topics (none: all) at depth tails would cost in a storage class.
func explainListing(status *view.TierStatus, topics []string) string {
	var objects, bytes int64
	for _, p := range status.Partitions {
		if len(topics) == 0 || slices.Contains(topics, p.Topic) {
			objects, bytes = objects+p.Segments, bytes+p.Bytes
		}
	}
	cost := "and pay the retrieval fee of the class for each tail"
	if status.StorageClass == "INTELLIGENT_TIERING" {
		cost = fmt.Sprintf("and move their %s back to the frequent access tier: up to $%.2f at Amazon's list prices",
			cli.ByteSize(bytes), float64(bytes)/(1<<30)*rewarmPerGiB)
	}
	return fmt.Sprintf("using --depth listing because the storage class is %s; --depth tails would read %s objects %s",
		status.StorageClass, cli.Decimal(objects), cost)
}
