//go:build integration

package packaging

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/process"
)

// hurry is the environment that spares a Job the minutes until records are uploaded and leave the disk.
var hurry = []string{"FIRN_LOG_RETENTION_CHECK_INTERVAL_MS=200", "FIRN_REMOTE_LOG_MANAGER_TASK_INTERVAL_MS=200"}

// Job is what firn is for: records go in, sink into the bucket, leave the disk, and come back.
type Job struct {
	Firn     []string // the command line that runs firn
	Kafka    string   // HOST:PORT of a broker
	HTTP     []string // HOST:PORT of all brokers
	Replicas int      // that a new topic is to have
}

const jobTopic = "events"

// jobRecords are lines that fill three segments.
func jobRecords() string {
	var lines strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&lines, "%01000d\n", i)
	}
	return lines.String()
}

func (j Job) run(t testing.TB, stdin string, args ...string) string {
	t.Helper()
	line := slices.Concat(j.Firn, args, []string{"-b", j.Kafka})
	return process.Command{Path: line[0], Args: line[1:], Stdin: stdin}.Output(t)
}

// Write produces to a new topic, and waits until its first records are in the bucket only.
func (j Job) Write(t testing.TB) {
	t.Helper()
	j.run(t, "", "topic", "create", jobTopic, "-p", "1",
		"-c", "remote.storage.enable=true", "-c", "segment.bytes=1048576", "-c", "local.retention.ms=1")
	j.run(t, jobRecords(), "produce", jobTopic, "--compression", "none")
	process.Other(t, j.Kafka).AwaitPartitions(fmt.Sprint(j.Replicas, " replicas are in sync"),
		func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == j.Replicas }, jobTopic)
	process.Eventually(t, "the first records have left the leader's disk", func(context.Context) bool {
		return slices.ContainsFunc(j.HTTP, func(address string) bool {
			var status view.TierStatus
			_, body := Get(t, address, view.PathTier)
			return json.Unmarshal(body, &status) == nil && slices.ContainsFunc(status.Partitions,
				func(p view.TierPartition) bool { return p.Topic == jobTopic && p.End > 0 && p.LocalStart > 0 })
		})
	})
	// The command has only -b to find the HTTP listener by.
	if status := j.run(t, "", "tier", "status"); !strings.Contains(status, jobTopic) {
		t.Errorf("firn tier status says:\n%s", status)
	}
}

// Read consumes the topic, which must have all that Write has produced.
func (j Job) Read(t testing.TB) {
	t.Helper()
	if got, want := j.run(t, "", "consume", jobTopic), jobRecords(); got != want {
		t.Errorf("%d bytes were read, which are not the %d that were written", len(got), len(want))
	}
}

// AwaitBackup waits until a broker has the continuous backup that a new cluster enables for itself.
func AwaitBackup(t testing.TB, admin *kadm.Client) {
	t.Helper()
	process.Eventually(t, "the backup is enabled by default", func(ctx context.Context) bool {
		brokers, err := admin.ListBrokers(ctx)
		if err != nil || len(brokers) == 0 {
			return false
		}
		described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
		return err == nil && len(described) == 1 && slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
			return c.Key == "firn.backup.interval.ms" && c.MaybeValue() == "5000"
		})
	})
}

// Get asks a node's HTTP listener. The status is 0 if there is no answer.
func Get(t testing.TB, address, path string) (status int, body []byte) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 30 * time.Second}
	answer, err := client.Get("http://" + address + path)
	if err != nil {
		return 0, nil
	}
	defer answer.Body.Close()
	if body, err = io.ReadAll(answer.Body); err != nil {
		return 0, nil
	}
	return answer.StatusCode, body
}

// AwaitReady waits until the nodes with these HTTP listeners serve.
func AwaitReady(t testing.TB, addresses ...string) {
	t.Helper()
	for _, address := range addresses {
		process.Eventually(t, "the node at "+address+" is ready", func(context.Context) bool {
			status, _ := Get(t, address, "/readyz")
			return status == http.StatusOK
		})
	}
}

// AwaitBrokers waits until a client of the first address is told of as many brokers as there are addresses. In the
// order of their ids they must have these addresses and racks.
func AwaitBrokers(t testing.TB, addresses, racks []string) {
	t.Helper()
	admin := kadm.NewClient(process.Other(t, addresses[0]).Client())
	var brokers kadm.BrokerDetails
	process.Eventually(t, "all brokers are known", func(ctx context.Context) bool {
		brokers, _ = admin.ListBrokers(ctx)
		return len(brokers) == len(addresses)
	})
	for i, broker := range brokers {
		at, rack := fmt.Sprint(broker.Host, ":", broker.Port), ""
		if broker.Rack != nil {
			rack = *broker.Rack
		}
		if at != addresses[i] || rack != racks[i] {
			t.Errorf("broker %d is at %s in the rack %q, want %s in %q", broker.NodeID, at, rack, addresses[i], racks[i])
		}
	}
}
