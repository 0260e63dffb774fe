package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/firnlog/firn/cmd/firn/cli"
	"github.com/firnlog/firn/cmd/firn/reassign"
	"github.com/firnlog/firn/internal/settings"
)

// says runs a command line that must end with a status, and print some words.
func (s shell) says(t *testing.T, line string, status int, words ...string) {
	t.Helper()
	got := firn(t, "", s.args(line)...)
	for _, want := range words {
		if !strings.Contains(strings.Join(strings.Fields(got.out+got.err), " "), want) {
			t.Errorf("firn %s: no %q in:\n%s%s", line, want, got.out, got.err)
		}
	}
	if got.status != status {
		t.Fatalf("firn %s: status %d, want %d:\n%s%s", line, got.status, status, got.out, got.err)
	}
}

// until runs a command line again and again until it prints some words.
func (s shell) until(t *testing.T, line, words string) {
	t.Helper()
	for late := time.After(time.Minute); !strings.Contains(firn(t, "", s.args(line)...).out, words); {
		select {
		case <-late:
			t.Fatalf("firn %s does not come to say %q", line, words)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func testPlansAndFiles(t *testing.T, s shell) {
	there, back := filepath.Join(t.TempDir(), "plan.json"), filepath.Join(t.TempDir(), "back.json")
	s.says(t, "reassign plan -o "+there+" --rollback "+back, 0, "1 - 3 -> 2 3 -> 1", "3 - 0 -> 2 0 -> 1", "at 50.0 MiB/s")
	s.says(t, "reassign execute "+there, cli.ExitFailed, "use --file")
	s.says(t, "reassign execute a --file "+there, cli.ExitUsage, "omit topics")
	s.says(t, "reassign plan --replicas 2", cli.ExitUsage, "requires the topics")
	s.says(t, "reassign plan --throttle 50", cli.ExitUsage, "50MiB")
	var done reassign.Report
	if err := json.Unmarshal([]byte(s.ok(t, "", "reassign execute -f json --file "+there)), &done); err != nil ||
		done.Status != "done" || done.Bytes == 0 {
		t.Fatalf("%+v, %v", done, err)
	}
	s.says(t, "reassign plan", 0, "Nothing to move")
	s.says(t, "broker list", 0, fmt.Sprint("1 ", s.broker, " - serving 2 1"))
	s.says(t, "reassign execute --at-once 1 --throttle 0 --file "+back, 0, "3 - 2 -> 0")
	s.says(t, "reassign execute", 0, "3 - 0 -> 2")
	for entry, want := range map[string]string{
		`"partition":7,"replicas":[1]`: "no partition 7", `"partition":0,"replicas":[8]`: "no broker 8",
		`"partition":0,"replicas":[1],"log_dirs":["/nowhere"]`: `no log directory "/nowhere"`,
	} {
		if err := os.WriteFile(there, []byte(`{"partitions":[{"topic":"a",`+entry+`}]}`), 0o600); err != nil {
			t.Fatal(err)
		}
		s.says(t, "reassign execute --file "+there, cli.ExitFailed, want)
	}
}

// testCancel has a move that would take hours cancelled from another terminal.
func testCancel(t *testing.T, s shell) {
	s.says(t, "topic create slow --replica-assignment 1", 0)
	s.ok(t, strings.Repeat(strings.Repeat("x", 9999)+"\n", 500), "produce slow --compression none")
	ended := make(chan outcome, 1)
	go func() { ended <- firn(t, "", s.args("reassign execute slow --to 2 --throttle 1k")...) }()
	s.until(t, "reassign status", "1 reassignment in progress")
	s.says(t, "reassign status", 0, "slow 0 1 2", "at 1.0 KiB/s")
	s.says(t, "topic describe slow", 0, "follower.replication.throttled.replicas")
	s.says(t, "reassign cancel a", 0, "Cancelled 0 reassignments")
	s.says(t, "reassign cancel", 0, "slow 0 1 2", "Cancelled 1 reassignment")
	if got := <-ended; got.status != cli.ExitFailed || !strings.Contains(got.err, "cancelled") {
		t.Errorf("the command that made the move: %+v", got)
	}
	s.expectNoThrottle(t)
}

func (s shell) expectNoThrottle(t *testing.T) {
	t.Helper()
	s.says(t, "reassign status -f json", 0, `"moves": []`, `"throttle": 0`, `"notes": []`)
	if described := s.ok(t, "", "topic describe slow"); strings.Contains(described, "throttled") {
		t.Error(described)
	}
}

// testInterrupt leaves the same move to itself, and has another tool end it.
func testInterrupt(t *testing.T, s shell) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended, errs := make(chan int, 1), &bytes.Buffer{}
	go func() {
		ended <- run(ctx, s.args("reassign execute slow --to 2 --throttle 1k"), streams{out: io.Discard, err: errs})
	}()
	s.until(t, "reassign status", "1 reassignment in progress")
	interrupt()
	if <-ended != cli.ExitFailed || !strings.Contains(errs.String(), "1 reassignment in progress will continue") {
		t.Errorf("the interrupted command says %q", errs)
	}
	s.says(t, "reassign status", 0, "at 1.0 KiB/s")
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(s.broker))
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	if _, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"slow": {0: nil}}); err != nil {
		t.Fatal(err)
	}
	s.says(t, "reassign status", 0, "No reassignment in progress", "their throttle was removed")
	s.expectNoThrottle(t)
	s.says(t, "topic delete slow", 0)
}

func TestABrokerIsNotEmptyForATopicThatTheUserMayNotSee(t *testing.T) {
	var s shell
	s.broker, s.http = startNode(t, "authorizer.class.name="+settings.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
	s.says(t, "topic create secret", 0)
	s.says(t, "reassign execute", 0, "Nothing to move")
	s.says(t, "acl add alice --operation describe --topic secret", 0)
	s.says(t, "reassign plan", 0, "not authorized to describe topic secret")
	s.says(t, "broker unregister 1", cli.ExitDenied, "topic secret")
}

// The fake broker has no features, and fails the test at any request that reads or changes settings or replicas.
func TestCommandsThatNeedFirnChangeNothingElsewhere(t *testing.T) {
	s := shell{broker: newFakeBroker(t, 0)}
	for _, line := range []string{"reassign execute", "broker drain 0", "broker drain 0 --undo"} {
		s.says(t, line, cli.ExitFailed, "requires a firn cluster", "nothing was changed", "kafka-reassign-partitions")
	}
}
