//go:build release

package upgrade

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/firnlog/firn"
)

func TestTheLastReleaseNeverMisreadsPackedObjects(t *testing.T) {
	dir, today, store := t.TempDir(), os.Getenv("FIRN_BIN"), "file://"+t.TempDir()
	running, err := firn.Start(t.Context(), config(t, t.TempDir(), "firn.object.store="+store, "firn.tier.roll.ms=1000"),
		firn.Dependencies{})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Node: running, user: connect(t, running.Addr())}
	t.Cleanup(n.stop)
	n.firnIn(dir, today, "topic create orders -p 1 -c remote.storage.enable=true -c local.retention.ms=1")
	value := strings.Repeat("an order, ", 1000)
	n.send("orders", value)
	n.await("the order is in a packed object", func(ctx context.Context) bool {
		out, _ := exec.CommandContext(ctx, today, "tier", "ls", "orders", "-f", "json", "--http", n.HTTPAddr()).Output()
		return strings.Contains(string(out), `"packed": true`)
	})

	for binary, fallsBack := range map[string]bool{*clusterBinary: true, today: false} {
		out := t.TempDir()
		said := n.firnIn(dir, binary, "export orders --to "+out)
		files, _ := filepath.Glob(filepath.Join(out, "*.parquet"))
		if len(files) != 1 || strings.Contains(said, "packed data") != fallsBack {
			t.Fatalf("%s has written %v: %s", binary, files, said)
		}
		rows, err := parquet.ReadFile[struct {
			Value []byte `parquet:"value,optional"`
		}](files[0])
		if err != nil || len(rows) != 1 || string(rows[0].Value) != value {
			t.Errorf("%s has exported %d other rows: %v", binary, len(rows), err)
		}
	}
	objects, _ := filepath.Glob(strings.TrimPrefix(store, "file://") + "/*/*/0/seg/*.seg")
	for line, want := range map[string]string{
		"consume orders --from-bucket=" + store + " --http " + n.HTTPAddr(): "packed data, which this client does not read",
		"consume orders --no-broker --from-bucket=" + store:                 "version",
		"log dump " + objects[0]:                                            "version 2",
	} {
		out, err := exec.CommandContext(t.Context(), *clusterBinary, strings.Fields(line)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) || strings.Contains(string(out), "an order") {
			t.Errorf("%s: %v: %s", line, err, out)
		}
	}
}
