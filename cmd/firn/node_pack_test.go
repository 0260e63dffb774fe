package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/demo"
)

// packingNode is a node that can be restored before it starts, and stopped by its test.
type packingNode struct {
	copiedNode
	cfg node.Config
}

func newPackingNode(t *testing.T, bucket string) *packingNode {
	t.Helper()
	n := &packingNode{}
	n.dir, n.folder = t.TempDir(), bucket
	var err error
	n.cfg, err = node.LoadConfig(node.Sources{DataDir: n.dir, Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "log.retention.check.interval.ms=100",
		"firn.object.store=" + n.store(), "firn.tier.merge.bytes=0",
		"firn.backup.interval.ms=0", // uploads do not wait
	}})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (n *packingNode) started(t *testing.T) *packingNode {
	t.Helper()
	var err error
	if n.running, err = node.Start(t.Context(), n.cfg, node.Dependencies{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.stop(t) })
	n.broker, n.http = n.running.Addr(), n.running.HTTPAddr()
	return n
}

// api runs a command that uses the HTTP API, and checks its status and a part of its output.
func (s bucketShell) api(t *testing.T, line string, status int, want string) string {
	t.Helper()
	got := firn(t, "", append(strings.Fields(line), "--http", s.http)...)
	if got.status != status || !strings.Contains(squeeze(got.out+got.err), want) {
		t.Fatalf("firn %s: status %d, without %q:\n%s%s", line, got.status, want, got.out, got.err)
	}
	return got.out
}

func flightLines(object int64) (lines string) {
	for i := range 500 {
		lines += fmt.Sprintf("{\"object\":%d,\"flight\":%d,\"origin\":\"JFK\",\"dest\":\"LAX\"}\n", object, i)
	}
	return lines
}

// uploadFlights adds one object of 500 records to the topic flights, which then has so many objects.
func (s bucketShell) uploadFlights(t *testing.T, objects int64) string {
	t.Helper()
	lines := flightLines(objects)
	s.ok(t, lines, "produce flights --compression none")
	server := cli.HTTPFlag{Address: s.http}
	if err := server.Post(t.Context(), view.PathHistory+"/flights/seal", &view.Done{}); err != nil {
		t.Fatal(err)
	}
	waitRemote(t, s.http, "flights", 500*objects)
	return lines
}

// rejectsPacking checks that tier pack fails before it takes samples, which cost money in a storage class.
func (s bucketShell) rejectsPacking(t *testing.T, reason string) {
	t.Helper()
	if got := firn(t, "", "tier", "pack", "flights", "--http", s.http); got.status != 1 ||
		!strings.Contains(got.err, reason) || strings.Contains(got.err, "saves about") {
		t.Errorf("status %d, want 1 and only %q: %s", got.status, reason, got.err)
	}
}

const createFlights = "topic create flights -p 1 -c remote.storage.enable=true -c local.retention.ms=1"

func TestWithPackingOffTierPackOnlyEstimates(t *testing.T) {
	s := newPackingNode(t, t.TempDir()).started(t)
	s.ok(t, "", createFlights+" -c firn.remote.pack=false")
	s.uploadFlights(t, 1)
	s.api(t, "tier ls flights -f json", 0, `"packed": false`)
	if out := s.api(t, "tier pack flights --dry-run", 0, "saves about"); strings.Contains(out, "(0%)") {
		t.Error(out)
	}
	s.rejectsPacking(t, "set firn.remote.pack=true")
}

func TestWithAStorageClassVerifyDefaultsToListing(t *testing.T) {
	for _, test := range []struct{ class, flags, depth, note string }{
		{"", "", "tails", ""},
		{"INTELLIGENT_TIERING", "", "listing", "would read 9 objects and move their 1000.0 GiB back to the frequent access tier: up to $36.00"},
		{"GLACIER_IR", "", "listing", "retrieval fee"},
		{"GLACIER_IR", "--depth tails", "tails", ""},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != view.PathVerify {
				t.Errorf("the command requests %s", r.URL)
			}
			response := view.Verification{StartedAt: 1, Depth: r.URL.Query().Get("depth")}
			if test.class != "" && r.URL.Query().Get("avoid_reads") == "true" {
				response.Depth, response.Avoided = "listing", &view.AvoidedReads{StorageClass: test.class, Objects: 9, Bytes: 1000 << 30}
			}
			_ = json.NewEncoder(w).Encode(response)
		}))
		got := firn(t, "", strings.Fields("tier verify flights --http "+server.Listener.Addr().String()+" "+test.flags)...)
		server.Close()
		if !strings.HasPrefix(got.out, "depth "+test.depth) || !strings.Contains(got.err, test.note) || (got.err == "") != (test.note == "") {
			t.Errorf("%+v: %s%s", test, got.out, got.err)
		}
	}
}

func TestTheFlightsArePackedToAFifth(t *testing.T) {
	flights, err := demo.Flights()
	if err != nil {
		t.Fatal(err)
	}
	n := newPackingNode(t, t.TempDir()).started(t)
	n.ok(t, "", createFlights)
	n.ok(t, string(bytes.Join(flights, []byte("\n"))), "produce flights --compression none")
	server, status := cli.HTTPFlag{Address: n.http}, view.TierStatus{}
	if err := server.Post(t.Context(), view.PathHistory+"/flights/seal", &view.Done{}); err != nil {
		t.Fatal(err)
	}
	waitRemote(t, n.http, "flights", int64(len(flights)))
	if err := server.Get(t.Context(), view.PathTier, &status); err != nil {
		t.Fatal(err)
	}
	p := status.Partitions[0]
	t.Logf("%d plain bytes are stored in %d", p.PlainBytes, p.Bytes)
	if p.Bytes > p.PlainBytes/5 {
		t.Error("that is more than a fifth")
	}
}
