//go:build release

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
	"github.com/firnlog/firn/integration/launch"
	"github.com/firnlog/firn/internal/feature"
)

// rolling is a cluster under load whose nodes change between the latest release and this tree.
type rolling struct {
	*load
	fleet    *fleet
	binaries map[int]string // by node
	http     []string
}

// The check that the bucket is the cluster's own must pass on what controllers of either release have written.
//
// Upgrade and ownership of the bucket: uploads and checkpoints continue under controllers of 0.8 and of this tree, also
// after a downgrade, and both have the same metadata.
func TestUnderLoadARollingUpgradeStopsNoOwnerOfTheBucket(t *testing.T) {
	r := startRolling(t)
	older, newer := *latestBinary, r.fleet.today
	stopWatching := r.watchHealth()
	defer stopWatching()

	r.replaceAllButController(newer)
	r.expectEqualMetadata()
	r.handOverTo(newer)
	r.replaceAllButController(older)
	r.expectEqualMetadata()
	r.handOverTo(older)
	r.replaceAllButController(newer)
	for id, binary := range r.binaries {
		if binary == older {
			r.replace(id, newer)
		}
	}
	r.awaitLevel(feature.Lowest)
	r.expectHealthy()

	r.raise()
	r.expectProgress()
	r.replace(r.controller(), newer)
	controller := r.controller()
	r.fleet.nodes[controller-1].Kill()
	r.fleet.start(newer, controller)
	r.expectProgress()
	r.end()
	r.expectHealthy()
}

func startRolling(t *testing.T) *rolling {
	r := &rolling{fleet: newFleet(t), binaries: map[int]string{}}
	f, older := r.fleet, *latestBinary
	ports, err := launch.FreePorts(t.Context(), len(f.nodes))
	must(t, err)
	for i, port := range ports {
		r.http, r.binaries[i+1] = append(r.http, fmt.Sprint("127.0.0.1:", port)), older
		f.settings[i] = append(f.settings[i], "firn.http.listener="+r.http[i], "firn.tier.checkpoint.interval.ms=1000",
			"firn.tier.gc.grace.ms=5000")
	}
	f.start(older, 1, 2, 3)
	r.load = startLoad(t, 3, f.address(1), f.address(2), f.address(3))
	r.awaitVoters(len(f.nodes))
	r.awaitLevel(feature.Lowest)
	r.expectProgress()
	return r
}

// watchHealth polls every node until stop is called. None may ever doubt the bucket or the backup.
func (r *rolling) watchHealth() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var watchers sync.WaitGroup
	for i, address := range r.http {
		watchers.Go(func() {
			pace, responses := time.NewTicker(500*time.Millisecond), 0
			defer pace.Stop()
			for ; ctx.Err() == nil; <-pace.C {
				var health view.Health
				if httpapi.Get(ctx, address, view.PathHealth, &health) == nil { // it fails while the node restarts
					responses++
				}
				if at := slices.IndexFunc(health.Findings, func(f view.HealthFinding) bool {
					return doubtsBucket(f) || strings.HasPrefix(f.Check, "backup_") && f.Severity != view.Notice
				}); at >= 0 {
					r.t.Errorf("node %d reports %+v", i+1, health.Findings[at])
					return
				}
			}
			if responses == 0 {
				r.t.Errorf("node %d has never reported its health", i+1)
			}
		})
	}
	return func() { cancel(); watchers.Wait() }
}

func (r *rolling) expectHealthy() {
	r.t.Helper()
	for id := range r.binaries {
		r.fleet.expectHealth(r.user, id, "")
	}
}

// expectEqualMetadata changes the metadata, and has each node compare the digests of all.
func (r *rolling) expectEqualMetadata() {
	r.t.Helper()
	topic := fmt.Sprint("changed-under-", r.controller(), "-", len(r.describe(r.t.Context()).Topics))
	r.writeTopic(topic)
	r.alterTopic(topic, "firn.index", "key")
	deleted, err := r.admin.DeleteRecords(r.t.Context(), kadm.Offsets{topic: {0: {At: 5}}})
	must(r.t, errors.Join(err, deleted.Error()))
	r.command(r.fleet.today, "", "topic delete "+topic)
	r.command(r.fleet.today, "", "undo topic "+topic)
	for id, binary := range r.binaries {
		u := connect(r.t, r.fleet.address(id))
		var verified view.Verification
		must(r.t, json.Unmarshal([]byte(u.command(binary, "", "tier verify -f json")), &verified))
		u.client.Close()
		if m := verified.Metadata; m == nil || len(m.Compared) != len(r.binaries) || len(m.Differing) > 0 {
			r.t.Fatalf("node %d compares the metadata: %+v", id, m)
		}
	}
}

// controller returns the id of the active controller.
func (u *user) controller() (id int) {
	u.t.Helper()
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	u.await("the quorum has a leader", func(ctx context.Context) bool {
		if response, err := request.RequestWith(ctx, u.client); err == nil && len(response.Topics) == 1 {
			id = int(response.Topics[0].Partitions[0].LeaderID)
		}
		return id > 0
	})
	return id
}

func (r *rolling) replace(id int, binary string) {
	r.t.Helper()
	r.t.Logf("node %d gets %s; the controller is node %d", id, binary, r.controller())
	r.fleet.stop(id)
	r.fleet.start(binary, id)
	r.binaries[id] = binary
	r.expectProgress()
}

func (r *rolling) replaceAllButController(binary string) {
	r.t.Helper()
	controller := r.controller()
	for id := range r.binaries {
		if id != controller {
			r.replace(id, binary)
		}
	}
}

// handOverTo restarts the controller until one of a release is elected.
func (r *rolling) handOverTo(binary string) {
	r.t.Helper()
	r.await("the controller runs "+binary, func(context.Context) bool {
		id := r.controller()
		if r.binaries[id] == binary {
			return true
		}
		r.replace(id, r.binaries[id])
		return r.binaries[r.controller()] == binary
	})
}

// expectProgress waits until records are acknowledged, the leader of every tiered partition has uploaded them, and the
// controller has written a checkpoint.
func (r *rolling) expectProgress() {
	r.t.Helper()
	r.awaitReplicas()
	rounds, _ := r.progress()
	before := r.newestCheckpoint()
	r.goesOn()
	r.await("every partition is uploaded", func(ctx context.Context) bool {
		var status view.TierStatus
		uploaded := 0
		if httpapi.Get(ctx, r.http[0], view.PathTier, &status) != nil {
			return false
		}
		for _, p := range status.Partitions {
			if p.Topic == tieredTopic && p.End > rounds {
				uploaded++
			}
		}
		return uploaded == loadPartitions
	})
	r.await("a checkpoint is written", func(context.Context) bool { return r.newestCheckpoint() > before })
}

// newestCheckpoint returns a path that sorts after those of all earlier checkpoints.
func (r *rolling) newestCheckpoint() string {
	paths, err := filepath.Glob(filepath.Join(r.fleet.bucket(), "*", "meta", "ckpt", "*.ckpt"))
	must(r.t, err)
	return slices.Max(append(paths, ""))
}
