package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
)

// copiedNode is a node whose history moves from a folder of its own to another store.
type copiedNode struct {
	bucketShell
	dir     string
	running *node.Node
}

func (n *copiedNode) start(t *testing.T, settings ...string) {
	t.Helper()
	cfg, err := node.LoadConfig(node.Sources{DataDir: n.dir, Set: append([]string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "log.retention.check.interval.ms=100",
		"firn.tier.checkpoint.interval.ms=1000",
	}, settings...)})
	if err != nil {
		t.Fatal(err)
	}
	if n.running, err = node.Start(t.Context(), cfg, node.Dependencies{}); err != nil {
		t.Fatal(err)
	}
	n.broker, n.http = n.running.Addr(), n.running.HTTPAddr()
}

func (n *copiedNode) stop(t *testing.T) {
	t.Helper()
	if err := n.running.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
}

// copied is what `tier copy` prints.
type copied struct {
	Copied, Present int
	Running         bool
}

func (n *copiedNode) copy(t *testing.T, url string) (result copied) {
	t.Helper()
	got := firn(t, "", "tier", "copy", "--data-dir", n.dir, "--to", url, "-f", "json")
	if got.status != 0 {
		t.Fatalf("status %d: %s", got.status, got.err)
	}
	if err := json.Unmarshal([]byte(got.out), &result); err != nil {
		t.Fatal(err)
	}
	return result
}

// The steps of docs/guides/tiered-storage.md: copy while the node serves, stop it, copy the rest, start it with the new URL.
func TestANodeStartsOnTheCopyOfItsHistory(t *testing.T) {
	n := &copiedNode{dir: t.TempDir()}
	url := "file://" + filepath.Join(t.TempDir(), "shared")
	n.start(t)
	n.writeHistory(t)
	if first := n.copy(t, url); first.Copied == 0 || first.Present != 0 || !first.Running {
		t.Errorf("while the node serves: %+v", first)
	}
	n.ok(t, "", "quota set --user alice producer_byte_rate=1000") // in the checkpoint that the next topic waits for
	n.ok(t, "", "topic create later -c remote.storage.enable=true -c segment.ms=1000 -c retention.ms=-1")
	for _, record := range []string{ // each begins a segment
		`{"value":"one","timestamp":1000000000000}`, `{"value":"two","timestamp":1000000060000}`,
		`{"value":"three","timestamp":1000000120000}`,
	} {
		n.ok(t, record, "produce later -f json")
	}
	waitRemote(t, n.http, "later", 2)
	read := func() string { // the order between partitions is not defined
		return n.ok(t, "", "consume history -f json -p 0") + n.ok(t, "", "consume history -f json -p 1")
	}
	before := read()
	n.stop(t)
	if rest := n.copy(t, url); rest.Copied < 2 || rest.Present == 0 || rest.Running {
		t.Errorf("the rest: %+v", rest)
	}
	if nothing := n.copy(t, url); nothing.Copied != 0 {
		t.Errorf("once more: %+v", nothing)
	}
	plan := firn(t, "", "restore", "--store", url, "--data-dir", t.TempDir(), "--dry-run")
	if !strings.Contains(plan.out, "1 quota") {
		t.Errorf("a restore from the copy: %+v", plan)
	}
	moved := filepath.Join(n.dir, "bucket")
	if err := os.RemoveAll(moved); err != nil { // so that nothing can come from there
		t.Fatal(err)
	}

	n.start(t, "firn.object.store="+url)
	defer n.stop(t)
	if after := read(); after != before {
		t.Errorf("it reads\n%s\nand read\n%s", after, before)
	}
	n.folder = strings.TrimPrefix(url, "file://")
	if fromBucket := n.fromBucket(t, "history -f json"); fromBucket.status != 0 || fromBucket.out == "" {
		t.Errorf("from the bucket: %+v", fromBucket)
	}
	if text := n.ok(t, "", "consume later -f %v\\n"); text != "one\ntwo\nthree\n" {
		t.Errorf("what came after the first copy is %q", text)
	}
	if got := firn(t, "", "tier", "verify", "--depth", "data", "--http", n.http); got.status != 0 {
		t.Errorf("verify: %s%s", got.out, got.err)
	}
}

func TestTierCopySaysWhatIsWrong(t *testing.T) {
	n := &copiedNode{dir: t.TempDir()}
	n.start(t)
	n.stop(t)
	for _, test := range []struct {
		args   []string
		status int
		want   string
	}{
		{nil, cli.ExitUsage, "--to is missing"},
		{[]string{"--to", "ftp://x"}, cli.ExitFailed, "--to: \"ftp://x\" is not an object store URL"},
		{[]string{"--to", "file:///proc/firn"}, cli.ExitFailed, "/proc/firn"},
		{[]string{"--to", "file://" + filepath.Join(n.dir, "bucket")}, cli.ExitFailed, "is already this node's object store"},
		{[]string{"--to", "file://" + t.TempDir(), "--data-dir", t.TempDir()}, cli.ExitFailed, "no node found in"},
	} {
		got := firn(t, "", append([]string{"tier", "copy", "--data-dir", n.dir}, test.args...)...)
		if got.status != test.status || !strings.Contains(got.err, test.want) {
			t.Errorf("%v: status %d, %q; want %d, %q", test.args, got.status, got.err, test.status, test.want)
		}
	}
}
