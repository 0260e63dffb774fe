package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func listen(id kafka.BrokerID, endpoints ...image.Endpoint) func(*Facts) {
	return func(f *Facts) {
		f.broker(id, func(b *image.Broker) { b.Listeners = endpoints })
	}
}

func TestFindingsAboutReplicationAndStalls(t *testing.T) {
	lagging := func(follower Follower) func(*Facts) {
		return func(f *Facts) {
			f.topic("orders", 3, func(p *image.Partition) { p.ISR = brokers{1, 2} })
			follower.Broker = 3
			f.Reports[0].Followers = []Follower{follower}
		}
	}
	failing := func(cause FetchCause, topic string) func(*Facts) {
		return func(f *Facts) {
			f.Reports[2].FetchFailures = []FetchFailure{{1, cause, []Trouble{{Name: topic, For: time.Minute, Reason: "why"}}}}
		}
	}
	at := func(host string) image.Endpoint { return image.Endpoint{Name: "OUT", Host: host, Port: 1} }
	for _, c := range []struct {
		changes []func(*Facts)
		says    string
	}{
		{[]func(*Facts){lagging(Follower{Behind: 3, Idle: time.Second})}, "Wait while they catch up"},
		{[]func(*Facts){lagging(Follower{Behind: 3, Idle: time.Minute})}, "to broker 3 has made no progress for 60 seconds"},
		{[]func(*Facts){lagging(Follower{Waiting: 3})}, "the controller has not added them"},
		{[]func(*Facts){lagging(Follower{Behind: 3}), failing(Unreachable, "")}, "until the finding `replication_failing`"},
		{[]func(*Facts){failing(PartitionError, "orders")}, "replicate topic orders from leader 1 for 60 seconds (why)"},
		{[]func(*Facts){failing(PartitionError, "secret")}, "1 topic that you are not authorized to describe from leader 1 for 60 seconds."},
		{[]func(*Facts){failing(Unauthorized, "orders")}, "user of node 3 lacks the permission ClusterAction on broker 1"},
		{[]func(*Facts){listen(1, at("a")), listen(2, at("a")), listen(3, at("c"))}, "addresses_duplicated warning Brokers 1 and 2"},
		{[]func(*Facts){listen(1, at("")), listen(2, at("")), listen(3, at("c"))}, "The cluster is healthy"},
		{[]func(*Facts){listen(1, at("a"))}, "Brokers 2 and 3 have no listener OUT"},
		{[]func(*Facts){func(f *Facts) { f.Reports[1].MetadataAge = time.Hour }}, "Node 2 has not heard from the controller for 60 minutes"},
		{[]func(*Facts){func(f *Facts) { f.Reports[1].Coordinators = trouble("__consumer_offsets") }}, "have not loaded on broker 2"},
	} {
		facts := well()
		for _, change := range c.changes {
			change(facts)
		}
		said := fmt.Sprint(Judge(facts, Sight{func(topic string) bool { return topic != "secret" }, all}))
		if !strings.Contains(said, c.says) || strings.Contains(said, "Wait") != strings.Contains(c.says, "Wait") {
			t.Errorf("want %q: %s", c.says, said)
		}
	}
}
