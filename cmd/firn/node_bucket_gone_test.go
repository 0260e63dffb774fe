package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
)

// firstObject is the file of the first segment of a partition of "history".
func (s bucketShell) firstObject(t *testing.T, partition string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(s.folder, "*", "*", partition, "seg", "00000000000000000000-*.seg"))
	if err != nil || len(found) != 1 {
		t.Fatalf("%q, %v", found, err)
	}
	return found[0]
}

func testBucketGone(t *testing.T, s bucketShell) {
	object := s.firstObject(t, "1")
	if err := os.Rename(object, object+".away"); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := os.Rename(object+".away", object); err != nil {
			t.Error(err)
		}
	}()
	want := "partition 1 from offset 0: object " + strings.TrimPrefix(object, s.folder+"/") + " is missing"
	for _, read := range []func(*testing.T, string) outcome{s.fromBucket, s.withoutBroker} {
		got := read(t, "history -f %p:%o, -o :24")
		if got.status != cli.ExitFailed || !strings.Contains(got.err, want) ||
			!strings.HasSuffix(got.err, "remaining ranges: -p 1 -o 0:24\n") || !strings.HasSuffix(got.out, "0:18,") {
			t.Errorf("status %d, error %q, printed %q", got.status, got.err, got.out)
		}
	}
	got := s.fromBucket(t, "history -f %p:%o, --resume "+filepath.Join(t.TempDir(), "marks.json"))
	if got.status != cli.ExitFailed || !strings.HasSuffix(got.err, "run the same command again to resume\n") {
		t.Errorf("status %d, error %q", got.status, got.err)
	}
}

// testBucketSkipped is the last one: it deletes records.
func testBucketSkipped(t *testing.T, s bucketShell) {
	file := filepath.Join(t.TempDir(), "marks.json")
	if got := s.fromBucket(t, "history -n 2 --resume "+file); got.status != 0 {
		t.Fatalf("status %d, error %q", got.status, got.err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(s.broker))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	offsets := kadm.Offsets{}
	offsets.AddOffset("history", 0, 10, -1)
	offsets.AddOffset("history", 1, 10, -1)
	if _, err := kadm.NewClient(client).DeleteRecords(t.Context(), offsets); err != nil {
		t.Fatal(err)
	}
	got := s.fromBucket(t, "history -p 0 -f %o, --resume "+file)
	if want := "history partition 0: offsets 2 to 9 were deleted: they are below the log start offset\n"; got.status != cli.ExitPartial ||
		!strings.Contains(got.err, want) || got.out != "10,16,17,18,24,25,26," {
		t.Errorf("status %d, error %q, printed %q", got.status, got.err, got.out)
	}
	if got := s.fromBucket(t, "history -p 0 -o 3:17 -f %o,"); got.out != "10,16," || !strings.Contains(got.err, "offset 3 has been deleted") {
		t.Errorf("status %d, error %q, printed %q", got.status, got.err, got.out)
	}
}
