//go:build integration && long

package clients

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/firnlog/firn/integration/process"
)

const (
	// backupInterval is the recommended value of firn.backup.interval.ms.
	backupInterval = 5 * time.Second
	// maxLoss is the ten seconds that a restore normally loses, with a margin for a busy machine.
	maxLoss = 15 * time.Second
)

// Each disaster strikes while the job runs. The job restarts without local state, and no group is rewound. In every
// second round, segments are uploaded throughout.
func TestLongCountsAreExactAfterRestoresFromTheBackup(t *testing.T) {
	java(t, "256m", "WordCount") // skips early if it is missing
	d := &disasters{doomedCluster: startDoomedClusterOn(t, serveMinioOrS3(t), "firn.backup.interval.ms=5000")}
	for _, topic := range []string{input, output} {
		d.firn("topic", "create", topic, "-p", fmt.Sprint(jobPartitions)).Output(t)
	}
	d.startJob()
	d.expectExactCounts()
	for d.round = 1; d.round <= *disasterCount; d.round++ {
		if d.round%2 == 0 {
			d.startUploads()
		} else {
			d.stopUploads()
		}
		d.startWriter()
		<-time.After(backupInterval)
		old := d.committed(input)
		<-time.After(maxLoss + rand.N(backupInterval))

		lostAt := time.Now()
		d.cluster.LoseDisks()
		d.stopJob()
		report := decodeJSON[restoreReport](t, d.cluster.RestoreCommand("-f", "json").Output(t))
		d.startRestored()
		survivors := d.committed(input)
		t.Logf("disaster %d: %d lines survive; the restore point is %v older than the loss",
			d.round, len(survivors), lostAt.Sub(report.Backup.PointAt).Round(time.Second))
		if !report.Backup.Exact {
			d.errorf("the restore is not exact")
		}
		if gone := lacking(survivors, old); len(gone) > 0 {
			d.errorf("%d lines are lost that were older than %v, such as %v", len(gone), maxLoss, gone[0])
		}
		d.startApplication()
		d.expectExactCounts()
	}
	d.awaitHealth()
}

func serveMinioOrS3(t *testing.T) *process.S3 {
	if path := os.Getenv("FIRN_TEST_MINIO"); path != "" {
		return process.ServeMinio(t, path)
	}
	return process.ServeS3(t, "history")
}

// expectExactCounts stops the writer and lets the job catch up. Then each word must have the counts 1, 2, 3 and so on
// in the output, up to its frequency in the input, which is also its value in the changelog.
func (d *disasters) expectExactCounts() {
	d.t.Helper()
	d.stopWriter()
	d.awaitJob()
	written, counted, stored := map[string]int{}, map[string]int{}, map[string]int{}
	for _, line := range d.committed(input) {
		for word := range strings.FieldsSeq(line.value) {
			written[word]++
		}
	}
	for _, entry := range d.committed(output) {
		counted[entry.key]++
		if entry.value != fmt.Sprint(counted[entry.key]) {
			d.t.Fatalf("disaster %d: the output has %v, want the count %d", d.round, entry, counted[entry.key])
		}
	}
	for _, entry := range d.committed(changelog) {
		stored[entry.key] = decodeJSON[int](d.t, entry.value)
	}
	for topic, counts := range map[string]map[string]int{output: counted, changelog: stored} {
		if maps.Equal(counts, written) {
			continue
		}
		differing := maps.Clone(counts)
		maps.DeleteFunc(differing, func(word string, count int) bool { return count == written[word] })
		d.errorf("%s has %d words, and the input %d; these counts differ: %.500s",
			topic, len(counts), len(written), fmt.Sprint(differing))
	}
}
