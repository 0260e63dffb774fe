//go:build integration && long

package clients

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/integration/process"
)

// settingOf returns a topic's setting, or "" if the topic cannot be described.
func settingOf(ctx context.Context, admin *kadm.Client, topic, name string) string {
	described, _ := admin.DescribeTopicConfigs(ctx, topic)
	for _, resource := range described {
		for _, config := range resource.Configs {
			if config.Key == name {
				return config.MaybeValue()
			}
		}
	}
	return ""
}

// TestLongMirrorMakerMovesTopicsToKafka leaves firn with the file of docs/guides/migrate.md. The records are older than
// Kafka's default retention, so a copy without its settings would lose them.
func TestLongMirrorMakerMovesTopicsToKafka(t *testing.T) {
	const records = 100
	from, to := process.Serve(t, process.Options{Set: groupSettings()}), serveKafka(t)
	topics := []struct {
		name, setting, want string
		settings            []string
	}{
		{"tiered", "retention.ms", "-1", []string{"remote.storage.enable=true", "local.retention.ms=1", "retention.ms=-1"}},
		{"held", "retention.ms", "-1", []string{"firn.hold=true", "retention.ms=-1"}},
		{"_schemas", "cleanup.policy", "compact", []string{"firn.hold=true", "cleanup.policy=compact"}},
	}
	client, monthAgo := from.Client(), time.Now().AddDate(0, -1, 0)
	for _, topic := range topics {
		from.CreateTopic(topic.name, 1, topic.settings...)
		var batch []*kgo.Record
		for i := range records {
			batch = append(batch, &kgo.Record{Topic: topic.name, Key: fmt.Append(nil, i), Value: []byte("v"), Timestamp: monthAgo})
		}
		if err := client.ProduceSync(t.Context(), batch...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	mirrorMaker(t, mirrorConfig(t, from, to)).Start(t, func(context.Context, []byte) {})
	admin := kadm.NewClient(to.Client())
	for _, topic := range topics {
		process.Eventually(t, topic.name+" is created", func(ctx context.Context) bool {
			return settingOf(ctx, admin, topic.name, topic.setting) != ""
		})
		if got := settingOf(t.Context(), admin, topic.name, topic.setting); got != topic.want {
			t.Errorf("%s of %s is %s, want %s", topic.setting, topic.name, got, topic.want)
		}
		if diff := cmp.Diff(readTopic(t, from, topic.name, records), readTopic(t, to, topic.name, records)); diff != "" {
			t.Errorf("the copy of %s differs (-original +copy):\n%s", topic.name, diff)
		}
	}
}

// TestLongMirrorMakerKeepsTheRetentionOfACopy follows the guide's advice for a longer history in firn than in Kafka.
func TestLongMirrorMakerKeepsTheRetentionOfACopy(t *testing.T) {
	from, to := serveKafka(t), process.Serve(t, process.Options{Set: groupSettings()})
	from.CreateTopic("events", 1, "max.message.bytes=2000000")
	to.CreateTopic("events", 1, "retention.ms=-1", "remote.storage.enable=true")
	config := mirrorConfig(t, from, to, "exclude = ", "exclude = retention[.].*, ")
	mirrorMaker(t, config).Start(t, func(context.Context, []byte) {})
	admin := kadm.NewClient(to.Client())
	process.Eventually(t, "the settings are synchronized", func(ctx context.Context) bool {
		return settingOf(ctx, admin, "events", "max.message.bytes") == "2000000"
	})
	for name, want := range map[string]string{"retention.ms": "-1", "remote.storage.enable": "true"} {
		if got := settingOf(t.Context(), admin, "events", name); got != want {
			t.Errorf("%s of the copy is %s, want %s", name, got, want)
		}
	}
}
