//go:build integration

package main

import (
	"strings"
	"testing"
)

func TestCommandsWhileAReplicaIsAway(t *testing.T) {
	expect := func(got string, words ...string) {
		t.Helper()
		for _, want := range words {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in:\n%s", want, got)
			}
		}
	}
	s, stops, again := startThree(t)
	s.ok(t, "", "topic create one -r 1")
	s.says(t, "topic create loose -p 3", 0, "loose created 3 3")
	s.ok(t, "", "topic create strict -r 3 -c min.insync.replicas=3")
	s.ok(t, "a\nb\n", "produce loose --partitioner round-robin")

	if err := stops[1](); err != nil {
		t.Fatal(err)
	}
	expect(s.ok(t, "", "consume loose"), "a\n", "b\n") // it waits for the next leader
	expect(s.ok(t, "", "topic describe loose strict"), "3 partitions with out-of-sync replicas",
		"1 partition with fewer in-sync replicas than min.insync.replicas=3")
	patient := make(chan string, 1)
	go func() { patient <- firn(t, "kept\n", s.args("produce strict --timeout 2m")...).err }()
	expect(firn(t, "given up\n", s.args("produce strict --timeout 4s")...).err,
		"acknowledged nothing for 4s", "NOT_ENOUGH_REPLICAS", "start the brokers")

	if err := again(2); err != nil {
		t.Fatal(err)
	}
	expect(<-patient, "produced 1 record")
	if got := s.ok(t, "", "consume strict"); got != "kept\n" {
		t.Errorf("the topic has %q", got)
	}
}
