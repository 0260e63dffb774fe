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
)

func TestUnderLoadAReleaseIsUpgradedDowngradedLostAndRestored(t *testing.T) {
	eachRolling(t, testUpgradeAndRestore)
}

func testUpgradeAndRestore(t *testing.T, r *rolling) {
	f := r.fleet
	for _, binary := range []string{f.today, r.older, f.today} {
		for id := 1; id <= len(f.nodes); id++ {
			r.replace(id, binary)
		}
	}
	r.await("the newest level is accepted", func(ctx context.Context) bool { return r.raiseLevel(ctx, newestLevel) })
	r.awaitLevel(newestLevel)
	uploaded, _ := r.progress()
	r.expectProgress()
	r.expectProgress() // a checkpoint now has the group's commits of those records
	r.end()
	r.closeMember()
	acknowledged, _ := r.progress()

	f.expectRestoreRefused()
	f.loseAndRestore()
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

// loseAndRestore kills all nodes, deletes their directories, and restores the cluster from its bucket.
func (f *fleet) loseAndRestore() {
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
}
