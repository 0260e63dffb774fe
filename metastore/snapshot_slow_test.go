//go:build integration

package metastore

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/firnlog/firn/metastore/command"
)

// A restore in many parts, as of a large state, is complete as well.
func TestALargeStateIsRestored(t *testing.T) {
	source := openState(t, vfs.NewMem())
	defer closeState(t, source)
	m := newMachine(t, source)
	mustApply(t, m, registration(1))
	for i := range 50 {
		topic := newTopic(fmt.Sprint("t", i), 1000)
		mustApply(t, m, command.CreateTopics{Topics: []command.NewTopic{topic}})
	}
	snapshot := takeSnapshot(t, source)
	if len(snapshot) < 2<<20 {
		t.Fatalf("a snapshot of %d bytes is no large one", len(snapshot))
	}
	db := openState(t, vfs.NewMem())
	defer closeState(t, db)
	if err := readSnapshot(bytes.NewReader(snapshot), db); err != nil {
		t.Fatal(err)
	}
	if dumpReplicated(t, source) != dumpReplicated(t, db) {
		t.Error("the restored state is another one")
	}
}
