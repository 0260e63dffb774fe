//go:build integration

package indexing

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/consume"
	"github.com/firnlog/firn/integration/testbed"
	"github.com/firnlog/firn/internal/thresholds"
	"github.com/firnlog/firn/metastore/image"
	"github.com/firnlog/firn/tiering/erase"
	"github.com/firnlog/firn/tiering/erase/keylist"
	"github.com/firnlog/firn/tiering/objectstore"
	"github.com/firnlog/firn/tiering/segment"
)

func TestMain(m *testing.M) { testbed.Main(m) }

const (
	bothTerms  = "key,header:trace"
	allTerms   = bothTerms + ",value:customer.id"
	partitions = 2
	keys       = 150
)

// site is a node with a versioned bucket and the tiered topic t. A segment has about ten blocks.
type site struct {
	*testbed.Host
	store   *objectstore.Memory
	random  *rand.Rand
	written int
}

func atSite(t *testing.T, seed uint64, broker, topic []string, body func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{store: objectstore.NewVersionedMemory(), random: rand.New(rand.NewPCG(seed, 0))}
		s.Host = s.newHost(testbed.NewWorld(t), "n0", append([]string{
			"firn.object.store=s3://source", "firn.tier.gc.grace.ms=3000", "firn.tier.undo.ms=0",
			"log.cleaner.backoff.ms=1000",
		}, broker...))
		s.Start()
		s.Create("t", partitions, append([]string{
			"remote.storage.enable=true", "internal.segment.bytes=10000", "local.retention.ms=1", "retention.ms=-1",
			"index.interval.bytes=300",
		}, topic...)...)
		body(s)
	})
}

func (s *site) newHost(w *testbed.World, name string, settings []string) *testbed.Host {
	h := w.NewHost(name, s.store, settings...)
	h.Equip = func(d *firn.Dependencies) {
		d.Thresholds = thresholds.Overrides{IndexBlockBytes: 1000, Manifest: thresholds.Manifest{Head: 4, Leaf: 2, Node: 2}}
	}
	return h
}

// write produces records in batches of five, with random keys, a header that ten consecutive ones share, and a field.
func (s *site) write(count int, options ...kgo.Opt) {
	client := s.Client(append(options, kgo.DisableIdempotentWrite())...)
	defer client.Close()
	s.writeWith(client, count)
	time.Sleep(9 * time.Second) // uploads wait for a restore point
}

func (s *site) writeWith(client *kgo.Client, count int) {
	for ; count > 0; count -= 5 {
		var batch []*kgo.Record
		partition := s.random.Int32N(partitions)
		for range 5 {
			batch = append(batch, &kgo.Record{
				Topic: "t", Partition: partition, Key: fmt.Append(nil, "k", s.random.IntN(keys)),
				Value:   fmt.Appendf(nil, `{"customer":{"id":%3d},"n":"%070d"}`, s.written*7%keys, s.written),
				Headers: []kgo.RecordHeader{{Key: "trace", Value: fmt.Append(nil, s.written/10)}},
			})
			s.written++
		}
		s.Must(client.ProduceSync(s.Ctx(), batch...).FirstErr())
	}
}

func run(ctx context.Context, command *cobra.Command, args ...string) (output, notes string, err error) {
	var out, messages bytes.Buffer
	command.SilenceUsage, command.SilenceErrors = true, true
	command.SetArgs(args)
	command.SetOut(&out)
	command.SetErr(&messages)
	err = command.ExecuteContext(ctx)
	return out.String(), messages.String(), err
}

func sortedLines(text string) []string { return slices.Sorted(strings.Lines(text)) }

// consume runs `firn consume t` against a host, and returns the sorted records and the notes.
func (s *site) consume(h *testbed.Host, flags string) (records []string, notes string) {
	s.Helper()
	output, notes, err := run(cli.WithDial(s.Ctx(), s.Dial), consume.Command(),
		strings.Fields("t -f json --brokers "+h.Name+":9092 "+flags)...)
	s.Must(err)
	return sortedLines(output), notes
}

// expectFound checks that a search for a key finds what a scan does, and that its note has some words.
func (s *site) expectFound(h *testbed.Host, key, words string) {
	s.Helper()
	want, _ := s.consume(h, "--filter-key ^"+key+"$")
	got, notes := s.consume(h, "--key "+key)
	s.Equal("records of "+key, got, want)
	if len(want) == 0 || !strings.Contains(notes, words) {
		s.Fatalf("found %d records of %s with the note %q, want %q", len(want), key, notes, words)
	}
}

// objects returns the current objects whose keys have a suffix.
func (s *site) objects(suffix string) []string {
	return s.Keys(s.store, strings.HasSuffix, suffix)
}

func (s *site) indexes() []string { return s.objects(segment.IndexSuffix) }

// orphans returns the indexes whose segments are not in the bucket. With versions, that includes deleted indexes.
func (s *site) orphans(versions bool) (found []string) {
	names, segments := s.indexes(), s.objects(".seg")
	for name := range s.store.AllVersions() {
		if versions && strings.HasSuffix(name, segment.IndexSuffix) {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return slices.Contains(segments, testbed.Try(segment.ParseIndexKey(name)).OrFail(s.T).String())
	})
}

func (s *site) read(name string) []byte {
	data := make([]byte, testbed.Try(s.store.Stat(s.Ctx(), name)).OrFail(s.T).Size)
	testbed.Try(s.store.Get(s.Ctx(), name, 0, data)).OrFail(s.T)
	return data
}

func (s *site) put(name string, data []byte) {
	s.Must(s.store.Put(s.Ctx(), name, bytes.NewReader(data), int64(len(data)), objectstore.PutOptions{}))
}

func get[T any](s *site, path string) (document T) {
	s.Helper()
	status, text := s.HTTP(http.MethodGet, path, "")
	s.Equal("status of "+path+": "+text, status, http.StatusOK)
	s.Must(json.Unmarshal([]byte(text), &document))
	return document
}

// coverage sums up the tier status of t.
func (s *site) coverage() (sum view.TierIndex) {
	sum.Reported = true
	for _, p := range get[view.TierStatus](s, view.PathTier).Partitions {
		if p.Topic == "t" {
			sum.Reported, sum.Error = sum.Reported && p.Index.Reported, sum.Error+p.Index.Error
			sum.PendingBytes, sum.Objects = sum.PendingBytes+p.Index.PendingBytes, sum.Objects+p.Index.Objects
			sum.UndecodableBytes += p.Index.UndecodableBytes
			sum.IndexedBytes, sum.Bytes = sum.IndexedBytes+p.Index.IndexedBytes, sum.Bytes+p.Index.Bytes
		}
	}
	return sum
}

func (s *site) awaitIndexed() {
	s.Helper()
	s.Eventually("everything is indexed", func() any {
		sum := s.coverage()
		return fmt.Sprint(sum.Reported, sum.PendingBytes, sum.Error)
	}, "true 0")
}

// erase erases a key from t, and waits until that is done.
func (s *site) erase(key string) {
	s.Helper()
	list, proof, err := keylist.Read(strings.NewReader(key), keylist.Text, nil)
	s.Must(err)
	started, err := s.Inspect().Eraser().Start(s.Ctx(), erase.Request{Topic: "t", List: list, Digest: proof.Digest})
	s.Must(err)
	s.Eventually("the erasure's stage", func() any {
		e, _ := s.Image().Erasure(started.ID)
		return e.Stage
	}, image.ErasureDone)
}
