//go:build integration

package process

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestArchivesGuidePrintsWhatItShows runs docs/guides/archives.md with a directory in place of the bucket.
func TestArchivesGuidePrintsWhatItShows(t *testing.T) {
	t.Parallel()
	bucket, first := t.TempDir(), time.Date(2019, 3, 1, 0, 0, 0, 0, time.UTC)
	for partition := range 2 {
		for _, offset := range []int{0, 100} {
			var rows []byte
			for n := offset; n < offset+100; n++ {
				placed := first.Add(time.Duration(n) * time.Hour).Format(time.RFC3339)
				rows = fmt.Appendf(rows, `{"id":"%d-%d","placed":%q}`+"\n", partition, n, placed)
			}
			name := fmt.Sprintf("%s/topics/orders/partition=%d/orders+%[2]d+%010d.json", bucket, partition, offset)
			if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, rows, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	page := tutorial{steps: readPage(t, "guides/archives.md") + "\n```sh\nkill %1; wait\n```"}
	page.replace(t, "s3://archive", "file://"+bucket)
	kafka, web := FreeAddress(t), FreeAddress(t)
	start := "firn serve 2>firn.log &\nuntil firn healthcheck --http " + web + " >/dev/null 2>&1; do sleep 0.1; done"
	followSteps(t, start, page.steps,
		[]string{"FIRN_LISTENERS=PLAINTEXT://" + kafka, "FIRN_BROKERS=" + kafka, "FIRN_HTTP_LISTENER=" + web})
}
