package base

import (
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/broker/auth/login"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/vfs"
	"github.com/firnlog/firn/node/config"
)

func TestANodeWithSCRAMStoresTheSecretForSalts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg, err := config.Load(config.Sources{DataDir: "data", Set: []string{
			"listeners=SASL_PLAINTEXT://127.0.0.1:9092", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		}})
		if err != nil {
			t.Fatal(err)
		}
		d := disks{files: vfs.NewMem(), databases: pebblevfs.NewMem()}
		for start := range 2 {
			node, err := d.open(t, kafka.UUID{1}, func(o *Options) { o.Config = cfg })
			if err != nil {
				t.Fatal(err)
			}
			if start == 0 {
				node.PublishSettings(t.Context(), node.parts)
			}
			if _, missing := login.MissingSecret(node.Meta.Image(), cfg.SASL.Listeners); missing {
				t.Errorf("start %d: there is no secret", start)
			}
			node.stop(t)
		}
	})
}
