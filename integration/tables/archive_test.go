//go:build integration

package tables

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/launch"
)

// sinkTree is the tree of Kafka Connect's S3 sink in the site's bucket.
type sinkTree struct {
	*site
	rows [3][]string // by partition
}

// grow adds files to each partition.
func (a *sinkTree) grow(files int) {
	const rowsPerFile = 20
	for partition := range a.rows {
		folder := fmt.Sprintf("bucket/topics/orders/partition=%d", partition)
		a.check(os.MkdirAll(filepath.Join(a.dir, folder), 0o755))
		for range files {
			offset := len(a.rows[partition])
			for n := offset; n < offset+rowsPerFile; n++ {
				a.rows[partition] = append(a.rows[partition], fmt.Sprintf(`{"order":"%d-%d"}`+"\n", partition, n))
			}
			a.save(fmt.Sprintf("%s/orders+%d+%010d.json", folder, partition, offset), strings.Join(a.rows[partition][offset:], ""))
		}
	}
}

func (a *sinkTree) command(prefix string) string {
	return "firn import orders '" + launch.S3URL(a.startS3(), prefix) + "' --create --transaction-size 1k"
}

func (a *sinkTree) written() int64 { return max(0, sum(a.admin.ListEndOffsets(a.Context(), "orders"))) }

func (a *sinkTree) expectEachRowOnceInOrder() {
	for partition, rows := range a.rows {
		got := a.sh(fmt.Sprint("firn consume orders -o :end --isolation read_committed -p ", partition))
		if got != strings.Join(rows, "") {
			a.Errorf("partition %d has %d rows, want %d in order", partition, strings.Count(got, "\n"), len(rows))
		}
	}
}

func TestArchiveInABucketSurvivesKillsWhileItGrows(t *testing.T) {
	a := &sinkTree{site: withFirn(t)}
	a.startS3()
	for kills := 0; kills < 5; {
		a.grow(25)
		before := a.written()
		run, said := a.start(a.command("topics/orders"))
		a.await("more records", func() bool { return a.written() > before+int64(100*kills) })
		run.Process.Kill()
		run.Wait()
		if !run.ProcessState.Exited() {
			kills++
		} else if !run.ProcessState.Success() {
			t.Fatal(said)
		}
	}
	a.sh(a.command("topics/orders"))
	a.expectEachRowOnceInOrder()
}

func TestArchiveInABucketIsImportedOnceByRunsThatOverlap(t *testing.T) {
	a := &sinkTree{site: withFirn(t)}
	a.startS3()
	a.grow(100)
	first, said := a.start(a.command("topics/orders"))
	a.await("the first records", func() bool { return a.written() > 0 })
	a.sh(a.command("topics"))
	if first.Wait() != nil && !strings.Contains(said.String(), "another producer has taken over") {
		t.Error(said)
	}
	a.expectEachRowOnceInOrder()
}
