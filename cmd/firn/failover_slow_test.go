//go:build integration

package main

import (
	"strings"
	"testing"
)

func TestCommandsWaitForTheSuccessorOfADeadCoordinator(t *testing.T) {
	for _, command := range []string{"group describe x", "group delete x", "txn list", "txn describe x", "txn abort x"} {
		address := failingOver(t).listener.Addr().String()
		if got := firn(t, "", append(strings.Fields(command), "-b", address)...); got.status != 0 {
			t.Errorf("%s: status %d, error %q", command, got.status, got.err)
		}
	}
}
