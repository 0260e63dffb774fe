package main

import (
	"context"
	"encoding/json"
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
