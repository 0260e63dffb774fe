package node

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/internal/network"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/config"
	"github.com/firnlog/firn/tiering/objectstore"
)

// TestMistakesOfAClusterKeepNewNodesFromStarting: three nodes whose settings name each other must not become three clusters.
func TestMistakesOfAClusterKeepNewNodesFromStarting(t *testing.T) {
	set := func(words ...string) config.Config {
		cfg, err := config.Load(config.Sources{Set: words})
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	words := []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.data.dir=" + t.TempDir(),
	}
	several := set(append(words, "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093")...)
	if _, err := Start(t.Context(), several, Dependencies{}); err == nil ||
		!strings.Contains(err.Error(), "other nodes could not reach this controller") {
		t.Fatalf("a new node of three: %v", err)
	}
	// What a node by itself has stored keeps opening, whatever the file says by now.
	for _, cfg := range []config.Config{set(words...), several} {
		node, err := Start(t.Context(), cfg, Dependencies{})
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestABrokerJoinsASingleVoterOnLoopback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machine, bucket := network.NewMemory().Host("localhost"), objectstore.NewMemory()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var last *Node
		for _, words := range []string{
			"node.id=1 process.roles=broker,controller listeners=PLAINTEXT://localhost:9092,CONTROLLER://:9093",
			"node.id=2 process.roles=broker listeners=PLAINTEXT://localhost:9094 firn.http.listener=localhost:9645",
		} {
			cfg, err := config.Load(config.Sources{Set: strings.Fields("controller.quorum.voters=1@localhost:9093 " +
				"controller.listener.names=CONTROLLER firn.http.listener=localhost:9644 firn.log.dirs.reserve.bytes=0 " + words)})
			if err != nil {
				t.Fatal(err)
			}
			node, err := Start(ctx, cfg, Dependencies{
				FS: vfs.NewMem(), PebbleFS: pebblevfs.NewMem(), Network: machine, Bucket: bucket,
			})
			if err != nil {
				t.Fatalf("node %d: %v", cfg.NodeID, err)
			}
			defer func() {
				if err := node.Stop(context.Background()); err != nil {
					t.Error(err)
				}
			}()
			last = node
		}
		time.Sleep(10 * time.Second)
		// Broker 1 registered without a host while it was the only one.
		if first, alive := last.base.Meta.Image().Alive(1); !alive || first.Listeners[0].Host != "localhost" {
			t.Errorf("node 2 knows broker 1 as %+v", first)
		}
	})
}
