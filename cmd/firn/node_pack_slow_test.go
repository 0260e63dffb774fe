//go:build integration

package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestACopyOfPlainAndPackedObjectsIsRestored(t *testing.T) {
	n := newPackingNode(t, t.TempDir()).started(t)
	n.ok(t, "", createFlights+" -c firn.remote.pack=false")
	n.uploadFlights(t, 1)
	n.ok(t, "", "topic alter flights -c firn.remote.pack=true")
	n.uploadFlights(t, 2)
	n.api(t, "tier ls flights -f json", 0, `"packed": true`)
	n.stop(t)
	copied := t.TempDir()
	if got := firn(t, "", "tier", "copy", "--data-dir", n.dir, "--set", "firn.object.store="+n.store(), "--to", "file://"+copied); got.status != 0 {
		t.Fatal(got.err)
	}
	for name, from := range map[string]struct{ bucket, packs string }{
		"the copy": {copied, "1 object packed"},
		// Its packed object predates columns, so it is packed again.
		"a checkpoint that predates packing": {recordedBucket(t, "packed-after-checkpoint"), "2 objects packed"},
	} {
		restored := newPackingNode(t, from.bucket)
		if _, err := node.Restore(t.Context(), restored.cfg, node.Dependencies{}, node.RestoreOptions{}); err != nil {
			t.Fatalf("from %s: %v", name, err)
		}
		restored.started(t).ok(t, "", "topic alter flights -c firn.remote.pack=true")
		restored.api(t, "tier pack flights", 0, from.packs)
		if got := restored.ok(t, "", "consume flights"); got != flightLines(1)+flightLines(2) {
			t.Errorf("from %s: %d other bytes", name, len(got))
		}
	}
}

func TestTierPackAndTheReadersOfPackedObjects(t *testing.T) {
	s := newPackingNode(t, t.TempDir()).started(t)
	s.ok(t, "", createFlights+" -c firn.remote.pack=false")
	lines := s.uploadFlights(t, 1)
	s.rejectsPacking(t, "set firn.remote.pack=true")
	s.api(t, "tier pack nothing", 1, "nothing")
	s.api(t, "tier status", 0, "OBJECTS BYTES LOCAL")
	server := cli.HTTPFlag{Address: s.http}
	s.ok(t, "", "topic alter flights -c firn.remote.pack=true")
	lines += s.uploadFlights(t, 2)
	if err := server.Send(t.Context(), view.PathPins, view.PinRequest{Topic: "flights"}, &view.Pin{}); err != nil {
		t.Errorf("a pin without formats: %v", err)
	}
	readAll := func() {
		t.Helper()
		for name, got := range map[string]string{
			"the broker": s.ok(t, "", "consume flights"), "a pin": s.fromBucket(t, "flights").out,
			"the bucket": s.withoutBroker(t, "flights").out,
		} {
			if got != lines {
				t.Errorf("%s returns %d other bytes: %.200s", name, len(got), got)
			}
		}
		s.api(t, "tier verify --depth data", 0, "0 findings")
	}
	readAll()
	s.api(t, "tier pack flights --dry-run", 0, "flights: 2 objects with")
	s.api(t, "tier pack flights --rate 10MiB", 0, "1 of 1 partitions, 1 object packed")
	s.api(t, "tier pack flights --dry-run", 0, "saves about 0 B (0%)")
	s.api(t, "tier pack flights --stop", 0, "1 object packed")
	s.api(t, "tier status", 0, "OBJECTS BYTES PLAIN LOCAL")
	readAll()

	var objects view.TierObjects
	var history view.TopicHistory
	if err := json.Unmarshal([]byte(s.api(t, "tier ls flights -f json", 0, "")), &objects); err != nil {
		t.Fatal(err)
	}
	plain := objects.Entries[0].PlainBytes + objects.Entries[1].PlainBytes
	if err := server.Get(t.Context(), view.PathHistory+"/flights", &history); err != nil ||
		history.Summary.Use.PlainBytes != plain || history.Months[0].PlainBytes != plain ||
		history.Summary.Use.RemoteBytes > plain/3 {
		t.Errorf("%d plain bytes are reported as %+v: %v", plain, history, err)
	}
	file := filepath.Join(s.folder, objects.Entries[0].Key)
	if got := firn(t, "", "log", "dump", "--records", file); got.status != 0 || !strings.Contains(got.out, "499") {
		t.Errorf("log dump: %s%.500s", got.err, got.out)
	}
	if got := firn(t, "", "log", "verify", s.folder); got.status != 0 {
		t.Errorf("log verify: %s%s", got.err, got.out)
	}
}
