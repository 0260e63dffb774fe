//go:build integration

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/metastore/command"
)

// The newest checkpoint may be from before the level was raised, and packed objects follow it.
func TestACopyOfPlainAndPackedObjectsIsRestored(t *testing.T) {
	for _, checkpointLevel := range []int{command.Level2, command.Level3} {
		n := newPackingNode(t, t.TempDir(), command.Level2).started(t)
		n.ok(t, "", createFlights)
		lines := n.uploadFlights(t, 1)
		copied := t.TempDir()
		roots := func(bucket string) []string {
			names, _ := filepath.Glob(bucket + "/*/meta/ckpt/*")
			for i := range names {
				names[i] = strings.TrimPrefix(names[i], bucket)
			}
			return names
		}
		older := roots(n.folder)
		raiseToLevel3(t, n.broker)
		lines += n.uploadFlights(t, 2)
		n.api(t, "tier ls flights -f json", 0, `"packed": true`)
		n.stop(t)
		if got := firn(t, "", "tier", "copy", "--data-dir", n.dir, "--set", "firn.object.store="+n.store(), "--to", "file://"+copied); got.status != 0 {
			t.Fatal(got.err)
		}
		for _, root := range roots(copied) {
			if checkpointLevel == command.Level2 && !slices.Contains(older, root) {
				if err := os.Remove(copied + root); err != nil {
					t.Fatal(err)
				}
			}
		}
		lower := node.Dependencies{Features: []command.FeatureRange{{Name: command.Feature, Max: command.Level2}}}
		report, err := node.Restore(t.Context(), newPackingNode(t, copied, command.Level2).cfg, lower, node.RestoreOptions{})
		if err == nil || !strings.Contains(err.Error(), "restore it with a newer release") {
			t.Fatalf("a release that offers level 2, from a checkpoint at level %d: %v, %+v", checkpointLevel, err, report)
		}
		restored := newPackingNode(t, copied, command.Level2)
		if _, err := node.Restore(t.Context(), restored.cfg, node.Dependencies{}, node.RestoreOptions{}); err != nil {
			t.Fatalf("from a checkpoint at level %d: %v", checkpointLevel, err)
		}
		restored.started(t).api(t, "tier pack flights", 0, "1 object packed")
		if got := restored.ok(t, "", "consume flights"); got != lines {
			t.Errorf("from a checkpoint at level %d: %d other bytes", checkpointLevel, len(got))
		}
	}
}

func TestTierPackAndTheReadersOfPackedObjects(t *testing.T) {
	s := newPackingNode(t, t.TempDir(), command.Level3).started(t)
	s.ok(t, "", createFlights+" -c firn.remote.pack=false")
	lines := s.uploadFlights(t, 1)
	s.rejectsPacking(t, "set firn.remote.pack=true")
	s.api(t, "tier pack nothing", 1, "nothing")
	s.api(t, "tier status", 0, "OBJECTS BYTES LOCAL")
	server := cli.HTTPFlag{Address: s.http}
	oldPin := func() error {
		return server.Send(t.Context(), view.PathPins, view.PinRequest{Topic: "flights"}, &view.Pin{})
	}
	if err := oldPin(); err != nil {
		t.Errorf("a pin of plain objects: %v", err)
	}
	s.ok(t, "", "topic alter flights -c firn.remote.pack=true")
	lines += s.uploadFlights(t, 2)
	if err := oldPin(); err == nil || !strings.Contains(err.Error(), "packed data, which this client does not read") {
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
