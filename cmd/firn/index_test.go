package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestAlterSaysWhatIndexingDownloadsAndCommandsUseTheIndex(t *testing.T) {
	t.Parallel()
	var s shell
	s.broker, s.http = startNode(t)
	s.ok(t, "", "topic create orders -c remote.storage.enable=true -c firn.remote.pack=false")
	s.ok(t, "", "topic create local")
	var lines strings.Builder
	for n := range 5000 {
		fmt.Fprintf(&lines, "%d:%01000d\n", n, n)
	}
	s.ok(t, lines.String(), "produce orders -K :")
	s.ok(t, "", "tier upload orders")
	s.expectWarning(t, "topic alter local -c firn.index=key", "firn.index has no effect")
	s.expectWarning(t, "topic alter orders -c firn.index=key", "indexing downloads up to 4.8 MiB")
	s.expectWarning(t, "topic alter orders -c firn.index=key")
	s.awaitOutput(t, "tier status orders", "Index of orders (key): covers 4.8 MiB of 4.8 MiB (100%), and takes 1")
	s.awaitOutput(t, "tier usage", "indexes take another 1")
	for _, line := range []string{"consume orders --key 4711", "consume orders --key 4711 --from-bucket"} {
		got := firn(t, "", s.args(line)...)
		if got.out != fmt.Sprintf("%01000d\n", 4711) || !strings.Contains(got.err, "of 5000 offsets; the index rules out") {
			t.Errorf("firn %s: %+v", line, got)
		}
	}
}
