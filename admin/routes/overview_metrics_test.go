package routes

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/firnlog/firn/admin/survey"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/rpc"
	"github.com/firnlog/firn/metastore/image"
)

// largeCluster has 5,000 topics without a leader. Its quorum hangs while stuck is set, as it would on a hung disk.
type largeCluster struct {
	survey.Metadata
	image  *image.Image
	checks atomic.Int32
	stuck  atomic.Bool
}

func (c *largeCluster) Image() *image.Image { return c.image }

func (c *largeCluster) Quorum(context.Context) (image.Quorum, error) {
	c.checks.Add(1)
	for c.stuck.Load() {
		time.Sleep(time.Second)
	}
	return image.Quorum{Leader: 1, Nodes: []image.QuorumNode{{ID: 1, Votes: true, Wanted: true}}}, nil
}

// ownReport responds for node 1, which has no problem.
type ownReport struct{ rpc.Brokers }

func (ownReport) CallAll(context.Context, rpc.Kind, []byte) []rpc.Result[[]byte] {
	return []rpc.Result[[]byte]{{Broker: 1, Response: []byte(`{"Node": 1}`)}}
}

// withHealthMetrics runs body in fake time. scrape returns a line for each series, and fails the test if it is slow.
func withHealthMetrics(t *testing.T, body func(t *testing.T, cluster *largeCluster, scrape func() string)) {
	cluster := &largeCluster{image: image.Empty().With(func(next *image.Image) { next.Controller = 1 })}
	for i := range 5000 {
		cluster.image = cluster.image.WithTopic(&image.Topic{
			ID: kafka.UUID{1, byte(i), byte(i >> 8)}, Name: fmt.Sprint("topic-", i),
			Partitions: []*image.Partition{{Leader: kafka.NoBroker, Replicas: []kafka.BrokerID{2}}},
		})
	}
	synctest.Test(t, func(t *testing.T) {
		metrics := NewHealthMetrics(&Health{
			Nodes:       &survey.Nodes{Self: 1, Brokers: ownReport{}, Metadata: cluster},
			Cordoned:    func(*image.Image) []kafka.BrokerID { return nil },
			Attachments: func(context.Context, func(string) bool) []view.Attachment { return nil },
		}, func() bool { return true })
		registry := prometheus.NewRegistry()
		registry.MustRegister(metrics)
		var running sync.WaitGroup
		running.Go(func() { _ = metrics.Run(t.Context()) })
		t.Cleanup(running.Wait)
		defer cluster.stuck.Store(false)
		body(t, cluster, func() string {
			begun := time.Now()
			families, err := registry.Gather()
			if took := time.Since(begun); err != nil || took > time.Second {
				t.Errorf("the scrape took %v: %v", took, err)
			}
			var lines []string
			for _, family := range families {
				for _, metric := range family.GetMetric() {
					line := family.GetName()
					for _, label := range metric.GetLabel() {
						line += " " + label.GetValue()
					}
					lines = append(lines, fmt.Sprint(line, " ", metric.GetGauge().GetValue()))
				}
			}
			return strings.Join(lines, "\n")
		})
	})
}

const allOffline = "firn_health_complete 1\nfirn_health_findings partitions_offline critical 5000"

func TestHealthMetricsCostOneCheckForManyScrapesAndNoneWithout(t *testing.T) {
	withHealthMetrics(t, func(t *testing.T, cluster *largeCluster, scrape func() string) {
		time.Sleep(time.Hour)
		for range 20 {
			if got := scrape(); got != allOffline {
				t.Fatalf("the series are:\n%s", got)
			}
			time.Sleep(time.Second)
		}
		if checks := cluster.checks.Load(); checks != 2 {
			t.Errorf("%d checks for an idle hour and 20 seconds of scrapes", checks)
		}
	})
}

func TestHealthMetricsAreIncompleteWhileACheckHangs(t *testing.T) {
	withHealthMetrics(t, func(t *testing.T, cluster *largeCluster, scrape func() string) {
		scrape()
		cluster.stuck.Store(true)
		time.Sleep(time.Minute)
		if got := scrape(); got != allOffline {
			t.Errorf("a slow check hides the previous result:\n%s", got)
		}
		time.Sleep(resultLifetime)
		if got := scrape(); got != "firn_health_complete 0" || cluster.checks.Load() != 2 {
			t.Errorf("after %d checks, the series are:\n%s", cluster.checks.Load(), got)
		}
		cluster.stuck.Store(false)
		time.Sleep(2 * time.Second)
		if got := scrape(); got != allOffline {
			t.Errorf("after the check has ended, the series are:\n%s", got)
		}
	})
}
