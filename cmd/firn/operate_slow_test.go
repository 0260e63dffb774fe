//go:build integration

package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	node "github.com/firnlog/firn"
	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestOperateElections(t *testing.T) {
	t.Parallel()
	s, stops, again := startThree(t, "auto.leader.rebalance.enable=false")
	await := func(line, want string) {
		t.Helper()
		poll := time.Tick(100 * time.Millisecond)
		for deadline := time.Now().Add(time.Minute); ; <-poll {
			if got := firn(t, "", s.args(line)...); strings.Contains(got.out, want) {
				return
			} else if time.Now().After(deadline) {
				t.Fatalf("firn %s: %+v, want %q", line, got, want)
			}
		}
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s.ok(t, "", "topic create moved --replica-assignment 2:1")
	s.ok(t, "", "topic create lost --replica-assignment 2:3,2:3")
	check(stops[1]())
	await("cluster elect-leaders --dry-run", "moved")
	s.expectWords(t, "cluster elect-leaders moved", cli.ExitFailed, "PREFERRED_LEADER_NOT_AVAILABLE")
	check(stops[2]())
	check(again(2))
	await("cluster elect-leaders --unclean --dry-run", "lost")
	await("cluster elect-leaders moved", "elected")
	await("topic describe moved -f json", `"leader": 2`)
	s.expectWords(t, "cluster elect-leaders lost", cli.ExitFailed, "all 2 elections failed")
	await("cluster elect-leaders lost:1 --unclean", "elected")
	s.expectWords(t, "cluster elect-leaders --unclean --all", 0, "of 1 partition loses", "lost   0          elected")
}

func TestOperateElectionReplacesTheOfflineLogOfASingleNode(t *testing.T) {
	t.Parallel()
	sources := node.Sources{DataDir: t.TempDir(), Set: []string{
		"listeners=PLAINTEXT://127.0.0.1:0", "firn.http.listener=127.0.0.1:0", "firn.object.store=file://" + t.TempDir(),
	}}
	running := runNode(t, sources)
	s := shell{broker: running.Addr()}
	s.ok(t, "", "topic create untiered -c remote.storage.enable=false")
	for _, topic := range []string{"orders", "intact"} {
		s.ok(t, "", "topic create "+topic)
	}
	for _, topic := range []string{"orders", "intact", "untiered"} {
		s.ok(t, "first\nsecond\n", "produce "+topic)
	}
	err := running.Stop(t.Context()) // takes a last restore point
	for _, folder := range []string{"orders-0", "untiered-0"} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(sources.DataDir, "log", folder)))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.broker = runNode(t, sources).Addr()
	s.expectWords(t, "cluster elect-leaders --unclean --dry-run", 0, "of 2 partitions", "orders", "untiered")
	s.expectWords(t, "cluster elect-leaders untiered --unclean", cli.ExitFailed, "only if the continuous backup covers")
	s.expectWords(t, "cluster elect-leaders orders --unclean", 0, "elected", "restart idempotent producers")
	s.expectWords(t, "consume orders -n 2", 0, "first", "second")
}
