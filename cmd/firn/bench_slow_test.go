//go:build integration

package main

import (
	"testing"
)

// TestBenchAgainstANode runs real loads, so small that a busy machine is no matter: figures are not looked at.
func TestBenchAgainstANode(t *testing.T) {
	var s shell
	s.broker, s.http = startNode(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, shell)
	}{
		{"what is measured with what, as JSON", testBenchJSON},
		{"what is measured, as text", testBenchText},
		{"a topic that was made is removed, or kept", testBenchTopics},
		{"how much is read", testBenchConsume},
		{"in a topic with other people's records", testBenchShared},
		{"what fails is told", testBenchFailures},
		{"an interrupt prints what was measured", testBenchInterrupt},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, s) })
	}
}
