//go:build integration && long

package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/integration/process"
)

const (
	// uploadInterval is firn.tier.roll.ms while uploads run.
	uploadInterval = time.Second
	// checkpointInterval lets the eight checkpoints that a bucket keeps reach back to before the last uploads, so that
	// --rewind-groups does not have to go back to the log start.
	checkpointInterval = 2 * time.Second
	// leastMargin is the least distance from the restored end of a log to its first new batch.
	leastMargin = 1_000_000
)

// doomedCluster is three nodes on an S3 server, which lose their disks and are restored.
type doomedCluster struct {
	t       *testing.T
	s3      *process.S3
	cluster *process.Cluster
}

type partitionOf struct {
	topic     string
	partition int32
}

func (p partitionOf) String() string { return fmt.Sprintf("%s-%d", p.topic, p.partition) }

// startDoomedCluster starts a cluster without the backup. It uploads only full segments until startUploads.
func startDoomedCluster(t *testing.T) *doomedCluster {
	return startDoomedClusterOn(t, process.ServeS3(t, "history"), "firn.backup.interval.ms=0")
}

func startDoomedClusterOn(t *testing.T, s3 *process.S3, settings ...string) *doomedCluster {
	settings = append(groupSettings(), settings...)
	return &doomedCluster{t: t, s3: s3, cluster: process.ServeClusterOnS3(t, 3, s3, append(settings,
		"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "remote.log.manager.task.interval.ms=500",
		fmt.Sprint("firn.tier.checkpoint.interval.ms=", checkpointInterval.Milliseconds()))...)}
}

// brokers is the cluster for the clients of a test. Its addresses stay the same in a restore.
func (c *doomedCluster) brokers(t *testing.T) *process.Node {
	return process.Other(t, strings.Join(c.cluster.Addresses(), ","))
}

// firn is a command of the binary for the first node, with the credentials of the bucket.
func (c *doomedCluster) firn(args ...string) process.Command {
	command := c.cluster.Nodes[0].CLI(args...)
	command.Env = c.s3.Environment()
	return command
}

func decodeJSON[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%.500q: %v", text, err)
	}
	return value
}

// awaitSuccess repeats a check until it succeeds, and otherwise fails with its last error.
func awaitSuccess(t *testing.T, check func() error) {
	t.Helper()
	for began := time.Now(); ; <-time.After(250 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > patience {
			t.Fatalf("after %v: %v", patience, err)
		}
	}
}

func (c *doomedCluster) tiered() []view.TierPartition {
	c.t.Helper()
	_, body := c.cluster.Nodes[0].Get(view.PathTier)
	return decodeJSON[view.TierStatus](c.t, body).Partitions
}

func (c *doomedCluster) setRollInterval(interval time.Duration) {
	c.t.Helper()
	client := c.brokers(c.t).Client()
	defer client.Close()
	responses, err := kadm.NewClient(client).AlterBrokerConfigs(c.t.Context(), []kadm.AlterConfig{
		{Name: "firn.tier.roll.ms", Value: new(strconv.FormatInt(interval.Milliseconds(), 10))},
	})
	if err != nil || responses[0].Err != nil {
		c.t.Fatalf("set firn.tier.roll.ms: %+v, %v", responses, err)
	}
}

func (c *doomedCluster) startUploads() { c.setRollInterval(uploadInterval) }

// stopUploads returns to the default of an hour, so that new records stay in the active segments. Checkpoints continue.
func (c *doomedCluster) stopUploads() {
	c.setRollInterval(time.Hour)
	<-time.After(uploadInterval) // a roll may be under way
}

// awaitUploads waits until all sealed segments are uploaded, and returns the ends of the remote logs.
func (c *doomedCluster) awaitUploads() map[partitionOf]int64 {
	c.t.Helper()
	ends := map[partitionOf]int64{}
	awaitSuccess(c.t, func() error {
		for _, p := range c.tiered() {
			ends[partitionOf{p.Topic, p.Partition}] = p.End
			if p.UploadLagBytes != 0 {
				return fmt.Errorf("an upload is pending: %+v", p)
			}
		}
		return nil
	})
	return ends
}

// restoreReport is what the tests use of `firn restore -f json`.
type restoreReport struct {
	CheckpointAt time.Time `json:"checkpoint_at"`
	RewoundTo    string    `json:"rewound_to"`
	Rewinds      []any     `json:"rewinds"`
	Backup       struct {
		PointAt time.Time `json:"point_at"`
		Exact   bool      `json:"exact"`
	} `json:"backup"`
	Topics []struct {
		Topic      string `json:"topic"`
		Partitions []struct {
			Partition int32 `json:"partition"`
			End       int64 `json:"end_offset"`
		} `json:"partitions"`
	} `json:"topics"`
}

func (r restoreReport) ends() map[partitionOf]int64 {
	ends := map[partitionOf]int64{}
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			ends[partitionOf{topic.Topic, p.Partition}] = p.End
		}
	}
	return ends
}

// awaitCheckpoint waits for a checkpoint with the offsets that groups had committed at a time, which takes two
// intervals in a cluster. Something must keep changing, or no checkpoint is written.
func (c *doomedCluster) awaitCheckpoint(committed time.Time) {
	c.t.Helper()
	want := committed.Add(2 * checkpointInterval)
	<-time.After(time.Until(want))
	awaitSuccess(c.t, func() error {
		output := c.cluster.RestoreCommand("--dry-run", "-f", "json").Output(c.t)
		if at := decodeJSON[restoreReport](c.t, output).CheckpointAt; at.Before(want) {
			return fmt.Errorf("the last checkpoint is of %v, want %v", at, want)
		}
		return nil
	})
}

// restore follows "Restore from the bucket" in docs/guides/disaster-recovery.md, after LoseDisks. It returns when no
// transaction is open.
func (c *doomedCluster) restore() restoreReport {
	c.t.Helper()
	output := c.cluster.RestoreCommand("--rewind-groups", "complete", "-f", "json").Output(c.t)
	c.startRestored()
	return decodeJSON[restoreReport](c.t, output)
}

// startRestored starts the nodes after a restore, and returns when they are healthy and no transaction is open.
func (c *doomedCluster) startRestored() {
	c.t.Helper()
	c.cluster.StartRestored()
	client := c.brokers(c.t).Client(kgo.MetadataMinAge(50 * time.Millisecond))
	defer client.Close()
	awaitSuccess(c.t, func() error {
		topics, err := kadm.NewClient(client).ListTopicsWithInternal(c.t.Context())
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < len(c.cluster.Nodes) {
				err = fmt.Errorf("%s-%d has the ISR %v", p.Topic, p.Partition, p.ISR)
			}
		})
		return err
	})
	c.awaitHealth()
	awaitSuccess(c.t, func() error {
		admin := kadm.NewClient(client)
		ends, stable := c.listOffsets(admin.ListEndOffsets), c.listOffsets(admin.ListCommittedOffsets)
		if !maps.Equal(ends, stable) {
			return fmt.Errorf("transactions are still open: the logs end at %v, and are stable up to %v", ends, stable)
		}
		return nil
	})
}

// listOffsets returns an offset of every partition.
func (c *doomedCluster) listOffsets(
	list func(context.Context, ...string) (kadm.ListedOffsets, error),
) map[partitionOf]int64 {
	c.t.Helper()
	offsets := map[partitionOf]int64{}
	awaitSuccess(c.t, func() error {
		listed, err := list(c.t.Context())
		listed.Each(func(o kadm.ListedOffset) { offsets[partitionOf{o.Topic, o.Partition}] = o.Offset })
		return cmp.Or(err, listed.Error())
	})
	return offsets
}

func (c *doomedCluster) awaitHealth() {
	c.t.Helper()
	awaitSuccess(c.t, func() error {
		status, body := c.cluster.Nodes[0].Get(view.PathHealth)
		if status != http.StatusOK || decodeJSON[view.Health](c.t, body).Status != view.OK {
			return errors.New("the cluster is not healthy: " + body)
		}
		return nil
	})
}

// lacking returns the elements of want that got does not have.
func lacking[T comparable](got, want []T) []T {
	has := make(map[T]bool, len(got))
	for _, element := range got {
		has[element] = true
	}
	return slices.DeleteFunc(slices.Clone(want), func(element T) bool { return has[element] })
}
