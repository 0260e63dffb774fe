//go:build integration

package integration

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn/integration/testbed"
)

// Topics that one request creates are led by all brokers, not all of them by one.
func TestTheTopicsOfARequestAreSpread(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Start(1, 2, 3)
		c.Ready()
		var names []string
		for i := range 6 {
			names = append(names, fmt.Sprint("topic-", i))
		}
		admin := kadm.NewClient(c.ClientOf(1))
		created := testbed.Try(admin.CreateTopics(c.T.Context(), 1, 1, nil, names...)).OrFail(c.T)
		if err := created.Error(); err != nil {
			c.Fatal(err)
		}
		led := map[int32]int{}
		for _, topic := range testbed.Try(admin.ListTopics(c.T.Context(), names...)).OrFail(c.T) {
			led[topic.Partitions[0].Leader]++
		}
		if len(led) != 3 || led[1] != 2 || led[2] != 2 || led[3] != 2 {
			c.Errorf("the brokers lead %v topics", led)
		}
	})
}
