package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	adminmetrics "github.com/firnlog/firn/admin/metrics"
	"github.com/firnlog/firn/internal/testing/golden"
	"github.com/firnlog/firn/internal/testing/released"
)

const metricsGolden = "testdata/metrics.golden"

// Dashboards and alerts know metrics by their names and labels: none is renamed or lost unseen.
func TestTheNamesOfMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, newRoomyFS(), pebblevfs.NewMem(), "remote.log.storage.system.enable=true")
		n.createTopic("t", 1)
		if err := n.produce("t", 0, "something"); err != nil {
			t.Fatal(err)
		}
		if _, err := n.consume("t", 0); err != nil {
			t.Fatal(err)
		}
		got := released.Metrics(t, n.deps.Registry)
		if want := golden.Read(t, metricsGolden, got); got != want {
			gone, new := missing(want, got), missing(got, want)
			t.Errorf("metrics that are gone:\n%s\nand new:\n%s\n"+
				"Docs name them, too: see docs/reference/metrics.md. Then go test -run %s -rewrite ./node", gone, new, t.Name())
		}
	})
}

// missing are the lines of one text that the other does not have.
func missing(of, in string) string {
	there := strings.Split(in, "\n")
	return strings.Join(slices.DeleteFunc(strings.Split(of, "\n"), func(line string) bool {
		return slices.Contains(there, line)
	}), "\n")
}

func TestMetricsOfTheClusterAreThoseOfItsController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, newRoomyFS(), pebblevfs.NewMem())
		n.createTopic("t", 3)
		for name, want := range map[string]float64{
			"kafka_controller_kafkacontroller_activecontrollercount": 1,
			"kafka_controller_kafkacontroller_globalpartitioncount":  3,
			"kafka_controller_kafkacontroller_activebrokercount":     1,
			"kafka_controller_kafkacontroller_fencedbrokercount":     0,
			"kafka_server_raft_metrics_current_leader":               1,
			"kafka_server_raft_metrics_number_of_voters":             1,
			"kafka_server_raft_metrics_number_of_observers":          0,
			"kafka_server_kafkaserver_brokerstate":                   3,
		} {
			if got := n.gauge(name); got != want {
				t.Errorf("%s is %v, want %v", name, got, want)
			}
		}
		n.stopAll()
		if got := n.brokerState(); got != adminmetrics.Stopping {
			t.Errorf("stopped, the state is %d", got)
		}
	})
}

func (n *memoryNode) gauge(name string) float64 {
	n.t.Helper()
	families, err := n.deps.Registry.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == name {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	n.t.Fatalf("there is no %s", name)
	return 0
}

// TestMetricsThatDashboardsAskFor: under kafka_exporter's names and labels, and as few as the bound allows.
func TestMetricsThatDashboardsAskFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, newRoomyFS(), pebblevfs.NewMem())
		n.createTopic("t", 3)
		for range 2 {
			if err := n.produce("t", 1, "something"); err != nil {
				t.Fatal(err)
			}
		}
		for series, want := range map[string]float64{
			`kafka_brokers{}`:                                                 1,
			`kafka_topic_partitions{topic="t"}`:                               3,
			`kafka_topic_partition_current_offset{partition="1",topic="t"}`:   2,
			`kafka_topic_partition_oldest_offset{partition="1",topic="t"}`:    0,
			`kafka_topic_partition_current_offset{partition="2",topic="t"}`:   0,
			`kafka_cluster_partition_atminisr{partition="1",topic="t"}`:       1,
			`kafka_controller_controllerstats_uncleanleaderelections_total{}`: 0,
		} {
			if got, found := n.series(series); !found || got != want {
				t.Errorf("%s is %v (%v), want %v", series, got, found, want)
			}
		}
		n.stopAll()
	})
	synctest.Test(t, func(t *testing.T) {
		n := startMemoryNode(t, newRoomyFS(), pebblevfs.NewMem(), "firn.metrics.partitions.max=2")
		n.createTopic("t", 3)
		for _, series := range []string{
			`kafka_topic_partition_current_offset{partition="1",topic="t"}`,
			`kafka_cluster_partition_atminisr{partition="1",topic="t"}`,
		} {
			if _, found := n.series(series); found {
				t.Errorf("%s is there beyond the bound", series)
			}
		}
		if got, _ := n.series(`kafka_topic_partitions{topic="t"}`); got != 3 {
			t.Errorf("one topic is within the bound: %v", got)
		}
		n.stopAll()
	})
}

// series finds one series as `name{label="value",…}`, labels sorted.
func (n *memoryNode) series(wanted string) (value float64, found bool) {
	n.t.Helper()
	families, err := n.deps.Registry.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			var labels []string
			for _, label := range metric.GetLabel() {
				labels = append(labels, label.GetName()+`="`+label.GetValue()+`"`)
			}
			if family.GetName()+"{"+strings.Join(labels, ",")+"}" == wanted {
				return metric.GetGauge().GetValue() + metric.GetCounter().GetValue(), true
			}
		}
	}
	return 0, false
}
