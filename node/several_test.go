package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/broker/storage"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/objectstore"
)

// startSeveral starts the nodes 1 to count at once, each on a host and disks of its own, with the settings that Kafka's
// documents give for a quorum.
func startSeveral(t *testing.T, memory *network.Memory, count int, log *strings.Builder) []*Node {
	t.Helper()
	var voters []string
	for id := 1; id <= count; id++ {
		voters = append(voters, fmt.Sprintf("%d@n%d:9093", id, id))
	}
	bucket := objectstore.NewMemory()
	nodes, errs := make([]*Node, count), make(chan error, count)
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelInfo}))
	for i := range nodes {
		host := fmt.Sprintf("n%d", i+1)
		cfg, err := config.Load(config.Sources{Set: []string{
			fmt.Sprintf("node.id=%d", i+1), "process.roles=broker,controller", "firn.data.dir=data",
			"controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
			"listeners=PLAINTEXT://" + host + ":9092,CONTROLLER://" + host + ":9093", "firn.http.listener=" + host + ":9644",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
			"firn.log.dirs.reserve.bytes=0", "default.replication.factor=4",
		}})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			node, err := Start(t.Context(), cfg, Dependencies{
				Logger: logger.With("node", i+1), FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(),
				Network: memory.Host(host), Bucket: bucket,
			})
			nodes[i] = node
			errs <- err
		}()
	}
	for range nodes {
		if err := <-errs; err != nil {
			t.Fatalf("%v\n%s", err, log)
		}
	}
	return nodes
}

// withSeveral runs a test in a bubble with three nodes, and with a host "client" for those who talk to them.
func withSeveral(t *testing.T, test func(t *testing.T, memory *network.Memory, nodes []*Node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		memory, log := network.NewMemory(), &strings.Builder{}
		hosts := []string{"client", "n1", "n2", "n3"}
		for i, host := range hosts { // round trips that take no time can keep time from passing
			for _, other := range hosts[:i] {
				memory.Delay(host, other, 200*time.Microsecond)
			}
		}
		nodes := startSeveral(t, memory, 3, log)
		defer func() {
			for _, node := range nodes {
				if err := node.Stop(context.Background()); err != nil {
					t.Error(err)
				}
			}
			if t.Failed() {
				t.Log(log.String())
			}
		}()
		test(t, memory, nodes)
	})
}

// Three nodes with the same settings are one cluster: any of them takes an admin request, each serves what it leads.
func TestThreeNodesAreOneCluster(t *testing.T) {
	withSeveral(t, func(t *testing.T, memory *network.Memory, nodes []*Node) {
		for i := range nodes {
			client, err := kgo.NewClient(
				kgo.SeedBrokers(fmt.Sprintf("n%d:9092", i+1)), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
					return memory.Host("client").Dial(ctx, address)
				}))
			if err != nil {
				t.Fatal(err)
			}
			admin, topic := kadm.NewClient(client), fmt.Sprint("by", i+1)
			if _, err := admin.CreateTopic(t.Context(), 3, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
			var records []*kgo.Record
			for partition := range int32(3) {
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("v")})
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			// The client holds a mutex while it asks for its id, and a bubble's clock stands still if another broker's
			// records wait for that.
			if _, _, err := client.ProducerID(ctx); err != nil {
				t.Fatal(err)
			}
			if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
				t.Fatal(err)
			}
			cancel()
			client.Close()
		}
		leaders := map[kafka.BrokerID]int{}
		for topic := range nodes[0].base.Meta.Image().Topics() {
			for i := range topic.Partitions {
				leaders[topic.Partitions[i].Leader]++
			}
		}
		if len(leaders) != 3 {
			t.Errorf("leaders %v", leaders)
		}
		for i, node := range nodes { // Kafka's tools read the file
			meta, err := storage.ReadMetaProperties(node.base.FS, node.base.Config.MetadataDir)
			if err != nil || meta.DirectoryID != node.base.Meta.Directory() {
				t.Errorf("node %d: the quorum has the directory %s, meta.properties %s, %v", i+1, node.base.Meta.Directory(),
					meta.DirectoryID, err)
			}
		}
	})
}
