//go:build integration

package integration

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Topics that one request creates are led by all brokers, not all of them by one.
func TestTheTopicsOfARequestAreSpread(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.start(1, 2, 3)
		c.ready()
		var names []string
		for i := range 6 {
			names = append(names, fmt.Sprint("topic-", i))
		}
		admin := kadm.NewClient(c.clientOf(1))
		created := try(admin.CreateTopics(c.t.Context(), 1, 1, nil, names...)).orFail(c.t)
		if err := created.Error(); err != nil {
			c.t.Fatal(err)
		}
		led := map[int32]int{}
		for _, topic := range try(admin.ListTopics(c.t.Context(), names...)).orFail(c.t) {
			led[topic.Partitions[0].Leader]++
		}
		if len(led) != 3 || led[1] != 2 || led[2] != 2 || led[3] != 2 {
			c.t.Errorf("the brokers lead %v topics", led)
		}
	})
}
