package group

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestEachRebalanceIsLoggedOnceWithItsReason (KIP-800): whose doing it is, what has happened, and what its client says.
func TestEachRebalanceIsLoggedOnceWithItsReason(t *testing.T) {
	var log bytes.Buffer
	inBubbleLogging(t, &log, func(h *harness) {
		rebalances := func() (lines []string) {
			t.Helper()
			synctest.Wait()
			pattern := regexp.MustCompile(`level=INFO msg="rebalancing group" group=g cause="?([^"]*?)"? member=(\S+?)(?:-\S+)? reason="?([^"]*?)"?\n`)
			for _, match := range pattern.FindAllStringSubmatch(log.String(), -1) {
				lines = append(lines, strings.Join(match[1:], "|"))
			}
			log.Reset()
			return lines
		}
		expect := func(what string, want ...string) {
			t.Helper()
			if diff := cmp.Diff(want, rebalances()); diff != "" {
				t.Errorf("%s: %s", what, diff)
			}
		}
		told := answered[*kmsg.JoinGroupResponse](h, h.sendJoin(joining("g", "")))
		expect("told its id")
		join := joining("g", told.MemberID)
		reason := "it begins"
		join.Reason = &reason
		first := h.settle("g", h.sendJoin(join))
		expect("the first member", "a new member joined|c|it begins")

		told = answered[*kmsg.JoinGroupResponse](h, h.sendJoin(joining("g", "")))
		second := joining("g", told.MemberID)
		long := strings.Repeat("x", 254) + "é and more"
		second.Reason = &long
		waits := h.sendJoin(second)
		again := h.sendJoin(joining("g", first.MemberID))
		joined := answered[*kmsg.JoinGroupResponse](h, again)
		answered[*kmsg.JoinGroupResponse](h, waits)
		h.sync("g", joined)
		expect("a second one", "a new member joined|c|"+strings.Repeat("x", 254)+"…")

		leave := leaving("g", told.MemberID)
		leave.Members[0].Reason = &reason
		answered[*kmsg.LeaveGroupResponse](h, h.coordinator.Leave(leave))
		expect("it leaves", "a member left|c|it begins")
		time.Sleep(11 * time.Second)
		expect("the other is silent during the rebalance")
		time.Sleep(time.Minute)
		if state := h.groups()["g"]; state != "Empty" {
			t.Errorf("the group is %s", state)
		}
	})
}
