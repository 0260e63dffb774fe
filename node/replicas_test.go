package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
)

// Who asks for more replicas than there are brokers is refused. Who leaves their number to the settings gets what is
// possible, and the topic remembers how many it ought to have.
func TestTopicsRememberTheReplicasThatTheyOughtToHave(t *testing.T) {
	withSeveral(t, func(t *testing.T, memory *network.Memory, nodes []*Node) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		client := clusterClient(t, memory)
		defer client.Close()
		admin := kadm.NewClient(client)
		rejected, err := admin.CreateTopic(ctx, 1, 4, nil, "explicit")
		if !errors.Is(err, kerr.InvalidReplicationFactor) || !strings.Contains(rejected.ErrMessage, "with 3 brokers") {
			t.Errorf("4 replicas: %v: %s", err, rejected.ErrMessage)
		}
		if made, err := admin.CreateTopic(ctx, 1, -1, nil, "default"); err != nil || made.ReplicationFactor != 3 {
			t.Errorf("default.replication.factor=4: %+v, %v", made, err)
		}
		if _, err := admin.CreateTopic(ctx, 3, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		transact(ctx, t, memory, "id", true)
		img := nodes[0].base.Meta.Image()
		for name, want := range map[string]int{
			"default": 4, "t": 1, kafka.GroupMetadataTopic: 3, kafka.TransactionStateTopic: 3,
		} {
			topic, found := img.Topic(name)
			if !found || len(topic.Partitions[0].Replicas) != min(want, 3) || topic.WantedReplicas() != want {
				t.Errorf("%s ought to have %d replicas: %+v", name, want, topic)
			}
		}
		if topic, _ := img.Topic(kafka.TransactionStateTopic); topic.Configs["min.insync.replicas"] != "2" {
			t.Errorf("transactions have %v", topic.Configs)
		}
	})
}
