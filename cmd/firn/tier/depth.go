package tier

import (
	"fmt"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/internal/human"
)

// rewarmPerGiB is the extra storage cost, in dollars per GiB, of reading a cold object in Amazon S3
// Intelligent-Tiering. After the read, the object is billed at $0.023 per GiB-month for 30 days and at $0.0125 for 60
// days, instead of at $0.004.
const rewarmPerGiB = 0.036

// explainListing returns a note on why --depth listing is used, with what --depth tails would cost in the bucket's
// storage class.
func explainListing(reads *view.AvoidedReads) string {
	cost := "and pay the retrieval fee of the class for each tail"
	if reads.StorageClass == "INTELLIGENT_TIERING" {
		cost = fmt.Sprintf("and move their %s back to the frequent access tier: up to $%.2f at Amazon's list prices",
			human.Bytes(reads.Bytes), float64(reads.Bytes)/(1<<30)*rewarmPerGiB)
	}
	return fmt.Sprintf("using --depth listing because the storage class is %s; --depth tails would read %s objects %s",
		reads.StorageClass, cli.Decimal(reads.Objects), cost)
}
