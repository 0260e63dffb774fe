//go:build integration

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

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
