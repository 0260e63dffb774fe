//go:build release

package upgrade

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/httpapi"
)

func TestUnderLoadAReleaseIsUpgradedDowngradedLostAndRestored(t *testing.T) {
	r := startRolling(t)
	r.upgradeTwice()
	uploaded, _ := r.progress()
	r.expectProgress()
	r.expectProgress() // a checkpoint now has the group's commits of those records
	r.end()
	r.closeMember()

	r.fleet.expectRestoreRefused()
	r.fleet.loseAndRestore()
	r.expectRestored(uploaded)
}

// With the backup, the restore also brings back the records that are in no remote segment, and their commits.
func TestUnderLoadTheLatestReleaseIsUpgradedDowngradedAndRestoredFromTheBackup(t *testing.T) {
	r := startRolling(t)
	r.upgradeTwice()
	operator := &upgraded{user: r.user, fleet: r.fleet}
	operator.firn("", "broker config -c firn.backup.interval.ms=5s")
	r.expectProgress()

	const unsealed = 100
	operator.firn("", "topic alter "+tieredTopic+" -c segment.ms=3600000 -c local.retention.ms=3600000")
	before, _ := r.progress()
	r.await("the active segments have more records", func(context.Context) bool {
		rounds, _ := r.progress()
		return rounds >= before+unsealed
	})
	r.end()
	acknowledged, _ := r.progress()
	r.awaitCommits(acknowledged)
	r.closeMember()
	r.awaitBackup()

	r.fleet.expectRestoreRefused()
	report := r.fleet.loseAndRestore()
	// Both topics are tiered, which is the default if the nodes name a store.
	for _, want := range []string{"Exact: tiered topics", strconv.Itoa(2*loadPartitions) + " partitions from the backup"} {
		if !strings.Contains(report, want) {
			t.Errorf("the report of the restore lacks %q", want)
		}
	}
	r.expectRestored(acknowledged)
	r.awaitBackup() // the setting is restored too
}

func TestUnderLoadARollingUpgradeKeepsTheBackupOnOrOffWithoutAWarning(t *testing.T) {
	for name, interval := range map[string]string{"on": "1000", "off": "0"} {
		t.Run(name, func(t *testing.T) {
			r := startRolling(t)
			on := name == "on"
			r.alter("firn.backup.interval.ms", interval)
			r.expectBackup(on) // the brokers learn the setting later than the controller
			defer r.watchHealth()()
			for _, binary := range []string{r.fleet.today, *latestBinary, r.fleet.today} {
				for id := 1; id <= len(r.http); id++ {
					r.replace(id, binary)
					r.expectBackup(on)
				}
			}
			r.raise()
			r.replace(r.controller(), r.fleet.today)
			r.expectBackup(on)
			r.end()
		})
	}
}

// expectBackup checks that all nodes are healthy, and that they report either recent restore points or no backup.
func (r *rolling) expectBackup(on bool) {
	r.t.Helper()
	r.expectHealthy()
	for _, address := range r.http {
		r.await("the backup is as before", func(ctx context.Context) bool {
			var status view.TierStatus
			if httpapi.Get(ctx, address, view.PathTier, &status) != nil || status.Risk == nil {
				return false
			}
			backup := status.Risk.Backup
			return backup.Enabled == on && (!on || backup.Objects > 0 && backup.CompleteAgeMs < 10_000)
		})
	}
}

// awaitBackup waits until the backup has all records of tiered topics, and all committed offsets.
func (r *rolling) awaitBackup() {
	r.t.Helper()
	r.await("a restore would lack nothing", func(ctx context.Context) bool {
		var status view.TierStatus
		err := httpapi.Get(ctx, r.http[0], view.PathTier, &status)
		return err == nil && status.Risk != nil && status.Risk.Backup.Enabled && status.Risk.AgeMs == 0
	})
}

// upgradeTwice upgrades all nodes, downgrades them, upgrades them again, and raises the feature level.
func (r *rolling) upgradeTwice() {
	f := r.fleet
	for _, binary := range []string{f.today, *latestBinary, f.today} {
		for id := 1; id <= len(f.nodes); id++ {
			r.replace(id, binary)
		}
	}
	r.raise()
}

// expectRestored checks that the restored cluster has the records and commits up to an offset, and reuses no offset.
func (r *rolling) expectRestored(uploaded int64) {
	t, f := r.t, r.fleet
	acknowledged, _ := r.progress()
	u := connect(t, f.address(1))
	defer u.client.Close()
	u.awaitVoters(len(f.nodes))
	u.awaitLevel(newestLevel)
	u.awaitReplicas()
	client := r.clientOf([]string{u.broker}, kgo.ConsumeTopics(tieredTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	seen := map[place]int64{}
	for partition := range int32(loadPartitions) {
		for seen[place{tieredTopic, partition}] < uploaded {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			fetches := client.PollFetches(ctx)
			cancel()
			must(t, fetches.Err())
			r.check(fetches, seen)
		}
	}
	committed, err := u.admin.FetchOffsets(t.Context(), loadGroup)
	must(t, err)
	for partition := range int32(loadPartitions) {
		record := &kgo.Record{Topic: tieredTopic, Partition: partition}
		must(t, client.ProduceSync(t.Context(), record).FirstErr())
		if at := committed[tieredTopic][partition].At; record.Offset <= acknowledged || at < uploaded || at > record.Offset {
			t.Errorf("partition %d continues at %d and its group at %d, after %d uploaded and %d acknowledged records",
				partition, record.Offset, at, uploaded, acknowledged)
		}
	}
	f.expectHealth(u, 1, "")
}

// expectRestoreRefused checks that the checkpoints have the addresses of brokers that registered at a lower level.
func (f *fleet) expectRestoreRefused() {
	f.t.Helper()
	drill := exec.CommandContext(f.t.Context(), f.today, "restore", "--store", "file://"+f.bucket(), "--data-dir", f.t.TempDir())
	if output, err := drill.CombinedOutput(); err == nil || !strings.Contains(string(output), "is still running") {
		f.t.Fatalf("a restore beside the running cluster: %v\n%s", err, output)
	}
}

// loseAndRestore kills all nodes, deletes their directories, restores the cluster, and returns the report.
func (f *fleet) loseAndRestore() string {
	f.t.Helper()
	for i, node := range f.nodes {
		node.Kill()
		must(f.t, os.RemoveAll(filepath.Join(f.root, strconv.Itoa(i+1))))
	}
	dirs := f.logDirs(1)
	args := []string{"restore", "--data-dir", filepath.Dir(dirs[0]), "--set", "log.dirs=" + strings.Join(dirs, ",")}
	for _, setting := range slices.Concat(smallNode, f.settings[0]) {
		args = append(args, "--set", setting)
	}
	report, err := exec.CommandContext(f.t.Context(), f.today, args...).CombinedOutput()
	f.t.Logf("%s", report)
	must(f.t, err)
	f.start(f.today, 1, 2, 3)
	return string(report)
}
