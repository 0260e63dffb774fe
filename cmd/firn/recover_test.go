package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestARecoveryIsRefusedWhereThereIsNothingToRecover(t *testing.T) {
	dir := t.TempDir()
	cfg, err := node.LoadConfig(node.Sources{DataDir: dir, Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0",
	}})
	if err != nil {
		t.Fatal(err)
	}
	running, err := node.Start(t.Context(), cfg, node.Dependencies{})
	if err != nil {
		t.Fatal(err)
	}
	const command = "cluster recover --data-dir "
	expect := func(args string, status int, output, failure string) {
		t.Helper()
		begun := time.Now()
		got := firn(t, "", strings.Fields(args)...)
		if got.status != status || !strings.Contains(got.out, output) || !strings.Contains(got.err, failure) {
			t.Errorf("%s: status %d after %v, output %q, error %q", args, got.status, time.Since(begun), got.out, got.err)
		}
	}
	expect(command+dir, cli.ExitFailed, "", "is in use")
	if err := running.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	expect(command+dir, 0, "Do not recover this node: this node is the only voter: start it", "")
	expect(command+dir+" --execute", cli.ExitFailed, "", "this node is the only voter: start it")
	expect(command+dir+" --others 7", cli.ExitUsage, "", "TERM:INDEX")
	expect(command+dir+" --set node.id=2", cli.ExitFailed, "", "belongs to node 1, not to 2")
	expect(command+filepath.Join(dir, "none"), cli.ExitFailed, "", "no metadata found in")
	if running, err = node.Start(t.Context(), cfg, node.Dependencies{}); err != nil {
		t.Fatal(err)
	}
	if err := running.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
}
