//go:build integration

package simulation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/firnlog/firn/metastore"
)

// sameCommands checks that all nodes apply the same command with the same outcome at each index of the Raft log, also
// when they apply it again after a crash. metadataAgrees covers what they get from snapshots.
func sameCommands(a *actor) {
	log, attempts := appliedLog{}, int64(0)
	a.onSetback = append(a.onSetback, func(setback) { clear(log) })
	a.trace.onApplied = append(a.trace.onApplied, func(n *node, applied metastore.AppliedCommand) {
		if now := a.faults.restoreAttempts.Load(); now != attempts { // each starts another Raft log
			attempts = now
			clear(log)
		}
		if err := log.add(application{n.id, applied}); err != nil {
			go a.failf("%v", err) // it needs the lock of the trace
		}
	})
}

// application is a command as one node has applied it.
type application struct {
	node int
	metastore.AppliedCommand
}

func (a application) String() string {
	content, _ := json.Marshal(a.Command)
	return fmt.Sprintf("node %d has applied %T %.1000s of term %d (error: %v)", a.node, a.Command, content, a.Term, a.Err)
}

// appliedLog has the first application of each index.
type appliedLog map[uint64]application

func (l appliedLog) add(next application) error {
	first, seen := l[next.Index]
	if !seen {
		next.Data = bytes.Clone(next.Data)
		l[next.Index] = next
		return nil
	}
	if first.Term != next.Term || !bytes.Equal(first.Data, next.Data) || (first.Err == nil) != (next.Err == nil) {
		return fmt.Errorf("at index %d, %v, but %v", next.Index, first, next)
	}
	return nil
}

func TestAnIndexHasOneCommandAndOneOutcome(t *testing.T) {
	type applied = metastore.AppliedCommand
	first, other := []byte("first"), []byte("other")
	for _, c := range []struct {
		name   string
		next   applied
		differ bool
	}{
		{"the same command", applied{Index: 7, Term: 2, Data: first}, false},
		{"another index", applied{Index: 8, Term: 3, Data: other}, false},
		{"another command in the same term", applied{Index: 7, Term: 2, Data: other}, true},
		{"the same command in another term", applied{Index: 7, Term: 3, Data: first}, true},
		{"a rejection", applied{Index: 7, Term: 2, Data: first, Err: errors.New("rejected")}, true},
	} {
		log := appliedLog{}
		if err := log.add(application{1, applied{Index: 7, Term: 2, Data: first}}); err != nil {
			t.Fatal(err)
		}
		if err := log.add(application{2, c.next}); (err != nil) != c.differ {
			t.Errorf("%s: the check returns %v", c.name, err)
		}
	}
}
