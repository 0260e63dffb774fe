//go:build integration

package integration

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/integration/testbed"
)

func TestCreateTopicsGetsARetriableErrorWhenTheControllerStopsResponding(t *testing.T) {
	testbed.InCluster(t, 1, 3, nil, func(c *testbed.Cluster) {
		c.Begin(1, 2, 3)
		controller := c.Controller()
		broker := c.ClientOf(c.Others(controller)[0], kgo.RequestRetries(0)).SeedBrokers()[0]
		create := func(name string) error {
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1}}
			return kerr.ErrorForCode(testbed.Try(request.RequestWith(c.Ctx(), broker)).OrFail(t).Topics[0].ErrorCode)
		}
		testbed.Must(t, create("before"))
		c.Cut(controller)
		began := time.Now()
		if err := create("during"); err != kerr.RequestTimedOut || time.Since(began) > 15*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		testbed.Must(t, create("during"))
		c.Heal()
	})
}
