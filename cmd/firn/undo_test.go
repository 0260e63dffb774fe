package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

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
