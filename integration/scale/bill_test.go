//go:build integration

package scale

import (
	"math"
	"testing"
	"time"

	"github.com/firnlog/firn/tiering/objectstore"
)

// monthly is what the requests of a period cost in a month, at Amazon's list prices.
func monthly(writesAndListings, reads int64, period time.Duration) float64 {
	return (float64(writesAndListings)*0.005 + float64(reads)*0.0004) / 1000 * float64(730*time.Hour) / float64(period)
}

// checkBill compares the requests of a period with the table in docs/reference/resources.md.
func checkBill(c *Cluster, period time.Duration, checkpoints, uploads int64) {
	usage := c.Store.TakeUsage()
	var dear, cheap int64
	for request, count := range usage {
		switch request.Operation {
		case objectstore.OpPut, objectstore.OpList:
			dear += count.Requests
		case objectstore.OpGet, objectstore.OpStat:
			cheap += count.Requests
		}
	}
	checks := int64(len(c.Hosts))*int64(period/time.Minute) + checkpoints
	got, guide := monthly(dear, cheap, period), monthly(2*checks+3*checkpoints+2*uploads, checks+2*checkpoints+uploads, period)
	c.Logf("$%.2f a month, and $%.2f by the guide: %v", got, guide, describe(usage))
	if math.Abs(guide/got-1) > 0.2 {
		c.Error("the guide is more than 20% off")
	}
	c.Equal("listings of segments", usage[Request{objectstore.OpList, Data}].Requests, 0)
}

func TestTheBillOfAnIdleClusterIsThatOfTheSizingGuide(t *testing.T) {
	Run(t, 3, nil, func(c *Cluster) {
		time.Sleep(2 * time.Minute)
		c.Store.TakeUsage()
		time.Sleep(10 * time.Minute)
		checkBill(c, 10*time.Minute, 0, 0)
	})
}

func TestTheBillOfHourlyUploadsIsThatOfTheSizingGuide(t *testing.T) {
	const partitions = 100
	Run(t, 1, []string{rollSoon}, func(c *Cluster) {
		c.Create("active", partitions)
		client := c.Client()
		traffic(c, client, partitions)
		c.Store.TakeUsage()
		traffic(c, client, partitions)
		checkBill(c, time.Hour, 60, partitions)
	})
}
