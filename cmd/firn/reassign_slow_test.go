//go:build integration

package main

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/firnlog/firn/cmd/firn/cli"
)

func TestPartitionsArePlacedMovedAndDrained(t *testing.T) {
	port, dir := freeRange(t, 3), t.TempDir()
	var stops [3]func() error
	var starts errgroup.Group
	for i := range stops {
		starts.Go(func() (err error) {
			stops[i], err = startMember(t, i+1, port, dir)
			return err
		})
	}
	if err := starts.Wait(); err != nil {
		t.Fatal(err)
	}
	s := shell{broker: fmt.Sprint("127.0.0.1:", port)}
	s.says(t, "topic create a --replica-assignment 1:2,1:2 -c retention.ms=-1", 0, "a created 2 2")
	s.says(t, "topic alter a -p 3 --replica-assignment 3:3", cli.ExitUsage, "broker 3 twice")
	s.says(t, "topic create b --replica-assignment 1:2,3", cli.ExitUsage, "the same number")
	s.says(t, "topic create b --replica-assignment 1 -p 2", cli.ExitUsage, "omit -p")
	s.says(t, "topic create b --replica-assignment 9", cli.ExitFailed, "broker 9 is not registered")
	s.says(t, "topic alter a -p 3 --replica-assignment 2:3,2:3,1:2", 0, "altered")
	s.ok(t, strings.Repeat("record\n", 30), "produce a --partitioner round-robin")

	testPlansAndFiles(t, s)
	testCancel(t, s)
	testInterrupt(t, s)

	s.says(t, "topic create lone --replica-assignment 3", 0)
	s.says(t, "broker drain 9", cli.ExitFailed, "no broker 9")
	s.says(t, "broker drain 2 3", cli.ExitFailed, "needs 2 brokers, but only 1 can host it")
	s.says(t, "broker unregister 3", cli.ExitFailed, "firn broker drain 3")
	if err := stops[2](); err != nil {
		t.Fatal(err)
	}
	s.until(t, "broker list", "down")
	s.says(t, "broker drain 3", cli.ExitFailed, "lone-0 has no leader", "start broker 3")
	s.says(t, "broker drain 3 --partial --dry-run", 0, "not reassigned: lone-0")
	s.says(t, "broker drain 3 --partial", cli.ExitPartial, "Moved 2 partitions")
	s.says(t, "broker list", 0, "down,draining 1 0")
	s.says(t, "topic delete lone", 0)
	s.says(t, "broker drain 3", 0, "Broker 3 is empty")
	s.says(t, "broker unregister 3", 0, "unregistered")
	s.says(t, "broker drain 3 --undo", cli.ExitFailed, "no broker 3") // nor is it cordoned any more

	s.says(t, "reassign execute a --replicas 1", 0, "Moved 3 partitions")
	s.says(t, "broker drain 2", 0, "Broker 2 is empty")
	s.says(t, "topic create later -p 4", 0)
	s.says(t, "broker list", 0, "serving,drained 0 0")
	s.says(t, "broker drain 1", cli.ExitFailed, "no other broker")
	s.says(t, "broker drain 2 --undo", 0, "accepts replicas again")
	s.says(t, "reassign plan", 0, "2 - 0 -> 3 0 -> 3")
	if got := s.ok(t, "", "consume a"); got != strings.Repeat("record\n", 30) {
		t.Errorf("the topic has %q", got)
	}
}
