//go:build integration

package export

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/table/catalog/catalogtest"
	"github.com/firnlog/firn/table/iceberg"
)

// exportRows runs a command line that must end with a status, and checks how many rows the table then has.
func (c *cluster) exportRows(line string, status, want int) (done result) {
	c.t.Helper()
	must(c.t, json.Unmarshal(c.export(line+" -f json", status, `"metadata"`), &done))
	data, err := os.ReadFile(strings.TrimPrefix(done.Table.Metadata, "file://"))
	must(c.t, err)
	var table iceberg.Metadata
	must(c.t, json.Unmarshal(data, &table))
	if got := table.Current().Summary["total-records"]; got != fmt.Sprint(want) {
		c.t.Errorf("%s: the table has %s rows, want %d", line, got, want)
	}
	return done
}

func TestATableIsRememberedAndOtherDestinationsAreRejected(t *testing.T) {
	c := start(t)
	c.produce(c.client, old, `{"a":1}`, `torn`)
	c.produce(c.client, 0, `{"a":2}`)
	c.awaitUpload(1)
	c.export("t --to lake --iceberg --schema infer --partition-by day --http", cli.ExitPartial, "/lake/_firn/dead/")
	c.checkPins(0)
	c.export("t --to lake --max-misfits 1", 0, "select * from iceberg_scan('")
	c.produce(c.client, 0, `{"b":1}`)
	c.exportRows("t --to lake", 0, 3)

	c.export("t --to plain", 0, "exported 4 rows")
	must(t, os.MkdirAll("managed/metadata", 0o755))
	must(t, os.WriteFile("managed/metadata/00001-a.metadata.json", []byte("{}"), 0o644))
	must(t, os.CopyFS("moved", os.DirFS("lake")))
	for line, want := range map[string]string{
		"t --to plain --iceberg":                       "has a plain Parquet export",
		"t --to lake --schema raw":                     "created with --schema infer",
		"t --to managed":                               "belongs to a catalog",
		"t --to managed --iceberg":                     "name its catalog with --catalog",
		"t --to moved":                                 "absolute paths",
		"t --catalog thrift://127.0.0.1:1 --table a.b": "Hive catalogs are not supported",
	} {
		c.export(line, cli.ExitFailed, want)
	}
	for line, want := range map[string]string{
		"t --iceberg": "--to is missing", "t --to x --table a.b": "used together", "t --catalog c": "used together",
		"t --to plain --maintain": "requires an Iceberg table", "t --to x --every 10ms": "at least 1s", "plan t --to x --every 1m": "unknown flag",
	} {
		c.export(line, cli.ExitUsage, want)
	}

	topics, err := c.admin.ListTopics(t.Context(), "t")
	must(t, err)
	deleted := fmt.Sprintf("%x", [16]byte(topics["t"].ID))
	_, err = c.admin.DeleteTopic(t.Context(), "t")
	must(t, err)
	c.create()
	c.export("t --to lake", cli.ExitFailed, "deleted and recreated")
	c.export("t --to lake --continue-after 00", cli.ExitFailed, "once with --continue-after "+deleted)
	c.export("t --to lake --continue-after "+deleted, 0, "")
	c.export("t --to lake", 0, "")
}

func TestTheStepsOfAnExportWorkForTables(t *testing.T) {
	c := start(t)
	server := httptest.NewServer(catalogtest.New("file://" + t.TempDir()))
	defer server.Close()
	c.produce(c.client, 0, slices.Repeat([]string{"value"}, 24)...)
	for _, to := range []string{"--to lake --iceberg", "--catalog " + server.URL + " --table a.b"} {
		must(t, os.WriteFile("plan.json", c.export("plan t --split-size 1k "+to, 0, ""), 0o644))
		c.export("run plan.json --split 1", 0, "12 rows")
		c.export("commit plan.json", cli.ExitFailed, "the splits [0] are not finished")
		c.export("run plan.json --split 0", 0, "12 rows")
		c.export("commit plan.json", 0, "in PyIceberg:")
		c.export("commit plan.json", 0, "exported 24 rows")
		c.export("run plan.json --split 0", 0, "already committed")
		c.export("t "+to, 0, "no new rows")
	}
	c.produce(c.client, 0, "more")
	c.export("plan t --to lake", 0, "")
	c.export("commit lake --give-up", cli.ExitPartial, "missing: offsets 24 to 24")
	c.exportRows("t --to lake", cli.ExitPartial, 24)
}

func TestExportsFollowARestoredCluster(t *testing.T) {
	c := start(t)
	c.produce(c.client, old, "a", "b")
	c.produce(c.client, 0, "lost", "lost")
	c.awaitUpload(1)
	c.exportRows("t --to lake --iceberg", 0, 4)
	for _, to := range []string{"plain", "early", "steps", "alone"} {
		c.export("t --to "+to, 0, "exported 4 rows")
	}
	alone := "t --to alone --no-broker --from-bucket file://" + c.store

	cfg, err := firn.LoadConfig(firn.Sources{DataDir: t.TempDir(), Set: []string{
		"firn.object.store=file://" + c.store, "listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0",
		"firn.log.dirs.reserve.bytes=0",
	}})
	must(t, err)
	deps := firn.Dependencies{Logger: slog.New(slog.DiscardHandler)}
	c.await(0, func() (kadm.ListedOffsets, error) { // until a checkpoint has the topic
		if _, err := firn.Restore(t.Context(), cfg, deps, firn.RestoreOptions{DryRun: true, Topics: []string{"t"}}); err != nil {
			return kadm.ListedOffsets{"t": {0: {Offset: -1}}}, err
		}
		return nil, nil
	})
	_, err = firn.Restore(t.Context(), cfg, deps, firn.RestoreOptions{Force: true, Drill: new(false)})
	must(t, err)
	first := c.node
	c.node, err = firn.Start(t.Context(), cfg, deps)
	must(t, err)
	defer c.node.Stop(context.Background())
	restored, lost := " -b "+c.node.Addr(), "first offsets 2 to 3 of partition 0"
	c.export("t --to early"+restored, cli.ExitPartial, lost)
	c.export(alone, 0, "no new rows")
	client := c.connect()
	c.produce(client, 0, "c", "d", "e")

	c.export("t --to early"+restored, cli.ExitPartial, "exported 3 rows")
	c.export("t --to plain --from-bucket"+restored, cli.ExitPartial, lost)
	c.export("plan t --to steps"+restored, 0, "")
	c.export("run steps --split 0"+restored, 0, "exported 3 rows")
	c.export("commit steps"+restored, cli.ExitPartial, lost)
	server := cli.HTTPFlag{Address: c.node.HTTPAddr()}
	must(t, server.Post(t.Context(), view.PathHistory+"/t/seal", &view.Done{}))
	c.admin = kadm.NewClient(client)
	c.awaitUpload(4)
	c.export(alone, cli.ExitPartial, lost)
	for _, to := range []string{"plain", "early", "steps", "alone"} {
		c.export("t --to "+to+" --max-misfits 2"+restored, 0, "no new rows")
		c.checkValues(to, "a", "b", "lost", "lost", "c", "d", "e")
	}

	done := c.exportRows("t --to lake -b "+c.node.Addr(), cli.ExitPartial, 7)
	if fmt.Sprint(done.Diverged) != "[offsets 2 to 3 of partition 0]" {
		t.Errorf("%+v", done)
	}
	c.export("t --to lake --max-misfits 2 -b "+c.node.Addr(), 0, "no new rows")
	c.produce(c.client, 0, "stray")
	c.export("t --to lake -b "+first.Addr(), cli.ExitFailed, "has taken its place")
	c.export("t --to plain -b "+first.Addr(), cli.ExitFailed, "has taken its place")
}

func TestATableAsksTheClusterForASuccessor(t *testing.T) {
	c := start(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(view.Health{Findings: []view.HealthFinding{{Check: "bucket_taken_over"}}})
	}))
	defer server.Close()
	c.http = server.Listener.Addr().String()
	c.produce(c.client, 0, "a")
	c.export("t --to lake --iceberg --from-brokers --http", cli.ExitFailed, "has taken its place")
}

func TestEveryRepeatsAnExportPastFailuresUntilItIsInterrupted(t *testing.T) {
	c := start(t)
	c.export("missing --to lake --iceberg --every 1s", cli.ExitFailed, "missing")
	c.export("t --to lake --types a=long --every 1s", cli.ExitFailed, "--schema infer")
	c.produce(c.client, 0, "a")
	output, writer := io.Pipe()
	cmd := Command()
	cmd.SetArgs(strings.Fields("t --to lake --iceberg --every 1s -f json"))
	cmd.SetOut(writer)
	cmd.SetErr(writer)
	ctx, interrupt := context.WithCancel(t.Context())
	go func() { writer.CloseWithError(cmd.ExecuteContext(ctx)) }()
	lines := bufio.NewScanner(output)
	expect := func(text string) {
		t.Helper()
		for lines.Scan() {
			if strings.Contains(lines.Text(), text) {
				return
			}
		}
		t.Fatalf("no %s before the end: %v", text, lines.Err())
	}
	expect(`"rows":1,`)
	broken := filepath.Join("lake", "metadata", "v1000.metadata.json")
	must(t, os.WriteFile(broken, []byte("{"), 0o644))
	expect("v1000.metadata.json")
	c.produce(c.client, 0, "b", "c")
	must(t, os.Remove(broken))
	expect(`"rows":2,`)
	for interrupt(); lines.Scan(); {
	}
	must(t, lines.Err())
}
