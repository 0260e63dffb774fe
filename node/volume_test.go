package node

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/node/config"
)

// Each run is another container: it has an empty FIRN_DATA_DIR, and the same volume at KAFKA_LOG_DIRS.
func TestAContainerWithAVolumeOnlyForItsLogsCanBeReplaced(t *testing.T) {
	volume := t.TempDir()
	for run := range int64(2) {
		ephemeral := t.TempDir()
		cfg, err := config.Load(config.Sources{Environ: []string{
			"FIRN_DATA_DIR=" + ephemeral, "KAFKA_LOG_DIRS=" + volume,
			"KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0", "FIRN_HTTP_LISTENER=127.0.0.1:0",
		}})
		if err != nil {
			t.Fatal(err)
		}
		running, err := Start(t.Context(), cfg, Dependencies{})
		if err != nil {
			t.Fatal(err)
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(running.Addr()), kgo.AllowAutoTopicCreation())
		if err != nil {
			t.Fatal(err)
		}
		record := &kgo.Record{Topic: "t", Value: []byte("x")}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil || record.Offset != run {
			t.Errorf("run %d appends at offset %d: %v", run, record.Offset, err)
		}
		client.Close()
		if err := running.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
		if lost, _ := filepath.Glob(filepath.Join(ephemeral, "*")); len(lost) > 0 {
			t.Errorf("outside the volume: %v", lost)
		}
	}
}
