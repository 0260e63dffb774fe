package firn_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
)

// This example runs a broker on free ports and in a temporary directory. In tests, package firntest does the same in
// one line.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "firn-example-")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	cfg := firn.Defaults().In(dir)
	cfg.Listeners = []firn.Listener{{Name: "PLAINTEXT", Address: "127.0.0.1:0"}}
	cfg.HTTPListener = "127.0.0.1:0"
	broker, err := firn.Start(ctx, cfg, firn.Dependencies{})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("clients connect to a port above 0:", broker.Addr() != "127.0.0.1:0", "ready:", broker.Ready() == nil)
	if err := broker.Stop(ctx); err != nil {
		fmt.Println(err)
	}
	// Output: clients connect to a port above 0: true ready: true
}

// Settings have Kafka's names. Set overrides the environment, which overrides the file.
func ExampleLoadConfig() {
	cfg, err := firn.LoadConfig(firn.Sources{
		FileName: "server.properties",
		File:     []byte("node.id=7\nlisteners=PLAINTEXT://127.0.0.1:9092\n"),
		Set:      []string{"listeners=PLAINTEXT://127.0.0.1:19092"},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("node", cfg.NodeID, "listens on", cfg.Listeners[0].Address)
	// Output: node 7 listens on 127.0.0.1:19092
}

// This example writes a record to a broker, deletes the broker's data, and restores it from the bucket. A directory
// serves as the bucket.
func ExampleRestore() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "firn-example-")
	check(err)
	defer os.RemoveAll(dir)
	data := filepath.Join(dir, "data")
	cfg, err := firn.LoadConfig(firn.Sources{DataDir: data, Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.log.dirs.reserve.bytes=0",
		"firn.object.store=file://" + filepath.Join(dir, "bucket"),
	}})
	check(err)

	broker, err := firn.Start(ctx, cfg, firn.Dependencies{})
	check(err)
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.AllowAutoTopicCreation())
	check(err)
	check(client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("first")}).FirstErr())
	client.Close()
	check(broker.Stop(ctx))
	check(os.RemoveAll(data))

	// After this, firn.Start with the same configuration serves the restored topics.
	report, err := firn.Restore(ctx, cfg, firn.Dependencies{}, firn.RestoreOptions{})
	check(err)
	for _, topic := range report.Topics {
		fmt.Println(topic.Name, "is restored up to offset", topic.Partitions[0].End)
	}
	// Output: orders is restored up to offset 1
}
