package node

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/registration"
	"github.com/firnlog/firn/internal/feature"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/node/config"
)

// An operator may raise the level of a node that is alone. It goes on serving, and starts again.
func TestANodeServesAtARaisedFeatureLevel(t *testing.T) {
	cfg, err := config.Load(config.Sources{DataDir: t.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.initial.version=12",
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"first", "second"} {
		node, err := Start(t.Context(), cfg, Dependencies{})
		if err != nil {
			t.Fatal(err)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()))
		if err != nil {
			t.Fatal(err)
		}
		request := kmsg.NewPtrUpdateFeaturesRequest()
		update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		update.Feature, update.MaxVersionLevel, update.UpgradeType = registration.Feature, registration.NewestLevel, 1
		request.FeatureUpdates = append(request.FeatureUpdates, update)
		response, err := request.RequestWith(t.Context(), client)
		if err != nil || response.ErrorCode != 0 {
			t.Errorf("raise the level: %v, %v", kafka.Errno(response.ErrorCode), err)
		}
		createTopic(t, client, topic)
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("x")}).FirstErr(); err != nil {
			t.Error(err)
		}
		client.Close()
		if err := node.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestASingleNodeRejectsAFeatureLevelThatItDoesNotSupport(t *testing.T) {
	cfg, err := config.Load(config.Sources{DataDir: t.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	for _, known := range []int16{feature.Lowest + 1, feature.Lowest, feature.Lowest + 1} {
		node, err := Start(t.Context(), cfg, Dependencies{Features: []command.FeatureRange{{Name: feature.Name, Max: known}}})
		if err == nil {
			err = node.Stop(context.Background())
		}
		if (err == nil) != (known > feature.Lowest) || err != nil && !strings.Contains(err.Error(), "run a newer release") {
			t.Fatalf("a node that supports up to level %d: %v", known, err)
		}
	}
}
