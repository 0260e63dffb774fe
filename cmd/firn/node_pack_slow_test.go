//go:build integration

package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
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
