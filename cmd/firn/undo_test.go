package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/metastore/command"
)

func startNodeAtLevel(t *testing.T, level int16) shell {
	t.Helper()
	running := runNode(t, node.Sources{DataDir: t.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "log.retention.check.interval.ms=100",
		fmt.Sprint("firn.initial.version=", level),
	}})
	return shell{broker: running.Addr(), http: running.HTTPAddr()}
}

// expectWords runs a command line, which must end with a status and print some words.
func (s shell) expectWords(t *testing.T, line string, status int, words ...string) {
	t.Helper()
	got := firn(t, "", s.args(line)...)
	for _, word := range words {
		if got.status != status || !strings.Contains(got.out+got.err, word) {
			t.Fatalf("firn %s: status %d, want %d and %q in:\n%s%s", line, got.status, status, word, got.out, got.err)
		}
	}
}

func (s shell) undoList(t *testing.T) (list view.Undo) {
	t.Helper()
	if err := json.Unmarshal([]byte(s.ok(t, "", "undo list -f json")), &list); err != nil {
		t.Fatal(err)
	}
	return list
}

func TestUndoSaysWhichLevelItRequires(t *testing.T) {
	t.Parallel()
	s := startNodeAtLevel(t, command.Level2)
	s.ok(t, "", "topic create orders -c remote.storage.enable=true")
	s.expectWords(t, "topic delete orders", 0, "cannot be undone")
	s.expectWords(t, "undo list", 0, "--raise 3")
	s.expectWords(t, "undo topic orders", cli.ExitFailed, "--raise 3")
}
