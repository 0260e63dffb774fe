//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestCreateTopicsGetsARetriableErrorWhenTheControllerStopsResponding(t *testing.T) {
	inCluster(t, 1, 3, nil, func(c *cluster) {
		c.begin(1, 2, 3)
		controller := c.controller()
		broker := c.clientOf(c.others(controller)[0], kgo.RequestRetries(0)).SeedBrokers()[0]
		create := func(name string) error {
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
			return kerr.ErrorForCode(try(request.RequestWith(c.context(), broker)).orFail(t).Topics[0].ErrorCode)
		}
		must(t, create("before"))
		c.cut(controller)
		began := time.Now()
		if err := create("during"); err != kerr.RequestTimedOut || time.Since(began) > 15*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		must(t, create("during"))
		c.heal()
	})
}
