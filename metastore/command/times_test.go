package command

import (
	"reflect"
	"testing"
)

// Each command that has an elapsed time gets the leader's, and what it says about later keeps its distance.
func TestCommandsGetTheLeadersTime(t *testing.T) {
	const leaders = 5_000_000
	timed := 0
	for _, cmd := range samples() {
		before, after := reflect.ValueOf(cmd), reflect.ValueOf(At(cmd, leaders))
		if cmd.Type() == TypeReplaceErased {
			before, after = before.FieldByName("Replace"), after.FieldByName("Replace")
		}
		if link, ok := cmd.(FollowLink); ok {
			if link.Topics[0].Replaces.ElapsedMs == leaders {
				t.Error("the proposer's command has changed")
			}
			before, after = reflect.ValueOf(link.Topics[0].Replaces), after.FieldByName("Topics").Index(0).FieldByName("Replaces")
		}
		elapsed := before.FieldByName("ElapsedMs")
		if !elapsed.IsValid() {
			if !reflect.DeepEqual(cmd, after.Interface()) {
				t.Errorf("%s has no time and is changed", cmd.Type())
			}
			continue
		}
		timed++
		if got := after.FieldByName("ElapsedMs").Int(); got != leaders {
			t.Errorf("%s has the time %d", cmd.Type(), got)
		}
		for _, holder := range []string{"", "Pin"} {
			from, to := before, after
			if holder != "" {
				from, to = from.FieldByName(holder), to.FieldByName(holder)
			}
			if !from.IsValid() {
				continue
			}
			deadline := from.FieldByName("DeadlineMs")
			if !deadline.IsValid() {
				continue
			}
			if got := to.FieldByName("DeadlineMs").Int() - leaders; got != deadline.Int()-elapsed.Int() {
				t.Errorf("%s: %d ms are left, not %d", cmd.Type(), got, deadline.Int()-elapsed.Int())
			}
		}
	}
	if timed == 0 {
		t.Error("no command has a time")
	}
}
