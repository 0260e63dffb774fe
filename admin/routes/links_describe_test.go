package routes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cluster/link"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/image"
)

func withoutSecret() health.Sight {
	sees := func(name string) bool { return name != "secret" }
	return health.Sight{Topic: sees, Group: sees}
}

func linkedImage(keep bool) *image.Image {
	return image.Empty().WithLink(&image.Link{Name: "old"}).
		WithTopic(&image.Topic{ID: kafka.UUID{1}, Name: "orders", Link: &image.TopicLink{Name: "old", Keep: keep}})
}

func TestStatusNamesOnlyWhatTheCallerMayDescribe(t *testing.T) {
	for name, want := range map[string]int{"secret": 0, "orders": 6} {
		partition := kafka.TopicPartition{Topic: name}
		text, _ := json.Marshal(describeLink(image.Empty(), &link.Status{
			Topics: []link.TopicStatus{{Topic: name}}, Skipped: []link.Skipped{{Topic: name}},
			Groups: []link.Group{{Group: name}}, Transactions: []link.Transaction{{TopicPartition: partition}},
			Events: []link.Event{{Range: link.Range{TopicPartition: partition}}}, Warnings: []link.Warning{{Topic: name}},
		}, withoutSecret()))
		if strings.Count(string(text), name) != want {
			t.Errorf("want %s %d times in %s", name, want, text)
		}
	}
}

func TestAdviceNeverReplacesAnArchive(t *testing.T) {
	for _, keep := range []bool{false, true} {
		got := advice(linkedImage(keep), &link.TopicStatus{Topic: "orders", State: link.Stopped, Stop: image.StopDiverged})
		if strings.Contains(got, "resume old orders --copy-anew") == keep || !strings.Contains(got, "--now") {
			t.Errorf("keep %t: %s", keep, got)
		}
	}
}

func gauges(t *testing.T, status *link.Status) string {
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(NewLinkCollector(func(context.Context) []view.Link {
		return []view.Link{describeLink(image.Empty(), status, withoutSecret())}
	}))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, family := range families {
		for _, metric := range family.Metric {
			name := strings.TrimPrefix(family.GetName(), "firn_link_")
			for _, label := range metric.Label {
				if label.GetName() != "link" {
					name += ":" + label.GetValue()
				}
			}
			if value := metric.Gauge.GetValue(); value != 0 || len(metric.Label) == 1 {
				all = append(all, fmt.Sprint(name, "=", value))
			}
		}
	}
	return strings.Join(all, " ")
}

func TestMetricsLeaveOutWhatIsUnknown(t *testing.T) {
	progress := link.Progress{RecordsBehind: 7, SecondsBehind: 30, SecondsLeft: -1}
	got := gauges(t, &link.Status{
		Progress: progress, Groups: []link.Group{{Here: true, ActiveHere: true, ActiveAtSource: true}, {ActiveAtSource: true}},
		Topics: []link.TopicStatus{
			{State: link.Copying, Progress: progress, SourceRetentionMs: 40_000}, {State: link.Open, WrittenAtSource: 2},
		},
	})
	const want = "groups:both=1 groups:source=1 records_after_promotion=2 records_behind=7 retention_used_ratio=0.75 " +
		"seconds_behind=30 skipped_topics=0 state:copying=1 state:open=1"
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := gauges(t, &withoutController(linkedImage(false), errors.New("down"))[0]); got != "state:unknown=1" {
		t.Errorf("without a controller: %s", got)
	}
}
