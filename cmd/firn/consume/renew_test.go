package consume

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reader"
	"github.com/firnlog/firn/internal/query/records"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/tiering/bulk"
	"github.com/firnlog/firn/tiering/objectstore/open"
)

const (
	historyRounds = 4 // each is a segment, and the last one stays in the log
	roundRecords  = 8
	historyEnd    = (historyRounds - 1) * roundRecords // in the bucket, of each partition
)

// history is a topic of two partitions that a node has uploaded.
type history struct {
	store string
	admin *kadm.Client
}

func writeHistory(t *testing.T) history {
	t.Helper()
	h := history{store: "file://" + t.TempDir()}
	config, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.object.store=" + h.store,
		"firn.tier.checkpoint.interval.ms=1000", "log.retention.check.interval.ms=100", "firn.backup.interval.ms=0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	node, err := firn.Start(t.Context(), config, firn.Dependencies{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	h.admin = kadm.NewClient(client)
	if _, err := h.admin.CreateTopic(t.Context(), 2, 1, map[string]*string{
		"remote.storage.enable": kadm.StringPtr("true"), "segment.ms": kadm.StringPtr("1000"),
		"retention.ms": kadm.StringPtr("-1"),
	}, "history"); err != nil {
		t.Fatal(err)
	}
	begin := time.Now().Add(-historyRounds * time.Hour)
	for round := range historyRounds {
		for partition := range int32(2) {
			for i := range roundRecords {
				record := &kgo.Record{Topic: "history", Partition: partition, Value: fmt.Appendf(nil, "%d of round %d", i, round),
					Timestamp: begin.Add(time.Duration(round) * time.Hour)}
				if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	return h
}

// source reads the history without a broker, once the bucket has all of it.
func (h history) source(t *testing.T) *bucketSource {
	t.Helper()
	bucket, err := open.ForCommand(t.Context(), h.store)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := bucket.Close(); err != nil {
			t.Error(err)
		}
	})
	source := &bucketSource{bucket: bucket}
	source.renew = func(ctx context.Context) (*bulk.Snapshot, error) {
		return bulk.FromBucket(ctx, bucket, [16]byte{}, "history")
	}
	source.snapshot = source.until(t, func(s *bulk.Snapshot) bool {
		return len(s.Partitions) == 2 && s.Partitions[0].End == historyEnd && s.Partitions[1].End == historyEnd
	})
	return source
}

// until makes snapshots until one is as wanted.
func (s *bucketSource) until(t *testing.T, wanted func(*bulk.Snapshot) bool) *bulk.Snapshot {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; {
		newest, err := s.renew(t.Context())
		if err == nil && wanted(newest) {
			return newest
		}
		if time.Now().After(deadline) {
			t.Fatalf("after 30 s the bucket has %+v, %v", newest, err)
		}
	}
}

// replaced is a source whose snapshot names a segment that is gone, the first of partition 1 if index is 0. Its bucket
// has another one in that place, as after compaction, which newer snapshots name.
func (h history) replaced(t *testing.T, index int) *bucketSource {
	t.Helper()
	source := h.source(t)
	items := source.snapshot.Partitions[1].Items
	entry := items[index].(command.SegmentEntry)
	entry.UploadID[0] ^= 0xff
	items[index] = entry
	return source
}

// loaded is what a load has printed and said, and where its bookmark is.
type loaded struct {
	out, notes bytes.Buffer
	next       map[int32]int64
	err        error
}

func load(t *testing.T, source *bucketSource) *loaded {
	t.Helper()
	return loadWith(t, source, func() {})
}

// loadWith calls each before it prints a record.
func loadWith(t *testing.T, source *bucketSource, each func()) *loaded {
	t.Helper()
	output, err := records.NewOutput(cli.FormatJSON, records.OutputForm{})
	if err != nil {
		t.Fatal(err)
	}
	spans := map[int32]records.Span{0: {End: historyEnd}, 1: {End: historyEnd}}
	reading := NewReading(TopicSpans{"history": spans}, 0)
	reading.Output = func(dst []byte, partition *kgo.FetchPartition, record *kgo.Record) ([]byte, error) {
		each()
		return output(dst, partition, record)
	}
	marks := &bookmark{file: filepath.Join(t.TempDir(), "marks.json")}
	if err := marks.begin(source.snapshot, spans); err != nil {
		t.Fatal(err)
	}
	var result loaded
	load := newBucketLoad(source, reading, marks, &result.out)
	result.err = load.run(t.Context())
	for _, deleted := range load.deleted {
		fmt.Fprintf(&result.notes, "firn: %v\n", deleted)
	}
	result.next = marks.Next
	return &result
}

func TestALoadGoesOnWithANewerSnapshot(t *testing.T) {
	h := writeHistory(t)
	t.Run("another object in the place of one that is gone", h.testRenewed)
	t.Run("a pin whose lease is running out", h.testPinRenewed)
	t.Run("offsets that are gone", h.testSkipped) // the last one: it deletes records
}

func (h history) testPinRenewed(t *testing.T) {
	for _, c := range []struct {
		lease        time.Duration
		status       int
		many         bool
		wantWarnings int
	}{
		{time.Hour, http.StatusOK, false, 0}, {0, http.StatusOK, true, 0}, {0, http.StatusForbidden, true, 1},
		{0, http.StatusNotFound, false, 1},
	} {
		var renewals atomic.Int64
		broker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, view.PathPins) {
				renewals.Add(1)
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(c.status)
			fmt.Fprint(w, `{"error":"refused"}`)
		}))
		server, source, warnings := cli.AddHTTPFlag(&cobra.Command{}), h.source(t), 0
		if err := server.Set(broker.URL); err != nil {
			t.Fatal(err)
		}
		source.pin = reader.Pin{
			Held: &view.Pin{ID: "p", LeaseMs: c.lease.Milliseconds()}, Note: func(string, ...any) { warnings++ },
			Server: func() (*cli.HTTPFlag, error) { return server, nil },
		}
		got := loadWith(t, source, func() {
			if c.lease == 0 { // it is always due
				source.pin.RenewAt = time.Time{}
			}
		})
		if n := renewals.Load(); got.err != nil || n == 0 || n > 1 != c.many || warnings != c.wantWarnings {
			t.Errorf("%+v: %d renewals, %d warnings, %v", c, n, warnings, got.err)
		}
		broker.Close()
	}
}

func (h history) testRenewed(t *testing.T) {
	whole := load(t, h.source(t))
	if whole.err != nil || strings.Count(whole.out.String(), "\n") != 2*historyEnd {
		t.Fatalf("%v, printed\n%s", whole.err, &whole.out)
	}
	for index := range historyRounds - 1 {
		got := load(t, h.replaced(t, index))
		if got.err != nil || got.out.String() != whole.out.String() || got.notes.Len() > 0 {
			t.Errorf("%v, said %q, printed\n%s\nwant\n%s", got.err, &got.notes, &got.out, &whole.out)
		}
		if got.next[0] != historyEnd || got.next[1] != historyEnd {
			t.Errorf("the next offsets are %v", got.next)
		}
	}
	source := h.replaced(t, 1)
	renew := source.renew
	source.renew = func(ctx context.Context) (*bulk.Snapshot, error) {
		newer, err := renew(ctx)
		newer.TopicID[0] ^= 0xff
		return newer, err
	}
	got := load(t, source)
	if got.err == nil || !strings.Contains(got.err.Error(), "topic history was deleted") || got.next[1] != roundRecords {
		t.Errorf("%v, the next offsets are %v", got.err, got.next)
	}
}

func (h history) testSkipped(t *testing.T) {
	const start = 10
	old := h.replaced(t, 0)
	offsets := kadm.Offsets{}
	offsets.AddOffset("history", 1, start, -1)
	if _, err := h.admin.DeleteRecords(t.Context(), offsets); err != nil {
		t.Fatal(err)
	}
	old.until(t, func(s *bulk.Snapshot) bool { return s.Partitions[1].Start == start })
	got := load(t, old)
	if want := "firn: history partition 1: offsets 0 to 9 were deleted: they are below the log start offset\n"; got.err != nil ||
		got.notes.String() != want || strings.Count(got.out.String(), `"partition":1`) != historyEnd-start ||
		got.next[1] != historyEnd {
		t.Errorf("%v, said %q, the next offsets are %v, printed\n%s", got.err, &got.notes, got.next, &got.out)
	}
}
