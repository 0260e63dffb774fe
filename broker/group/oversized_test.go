package group

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

func TestOversizedGroupsOfEachKindAreReportedUntilTheyAreStored(t *testing.T) {
	const advice = "`firn topic alter __consumer_offsets -c max.message.bytes=1048576`"
	for kind, write := range map[string]func(h *harness, want kafka.Errno){
		"classic": func(h *harness, want kafka.Errno) {
			members := h.describeClassicMembers("g")
			joined := answered[*kmsg.JoinGroupResponse](h, h.sendJoin(joining("g", members[0])))
			h.expectCode("sync", int16(h.sync("g", joined)), want)
		},
		"consumer": func(h *harness, want kafka.Errno) {
			response := h.beat("g", "m", 0)
			h.expectCode("heartbeat", response.ErrorCode, want)
			if want != kafka.None && !strings.Contains(*response.ErrorMessage, advice) {
				h.t.Errorf("the client is told: %s", *response.ErrorMessage)
			}
		},
		"share":   func(h *harness, want kafka.Errno) { queue{h, "g"}.beat("m", 0, want, "a") },
		"streams": func(h *harness, want kafka.Errno) { h.streamsBeat(0, want) },
		"offsets": func(h *harness, want kafka.Errno) {
			h.expectCode("commit", int16(h.commit(commitRequest("g", a(0, 1)))[0]), want)
		},
	} {
		t.Run(kind, func(t *testing.T) {
			var log strings.Builder
			inBubbleLogging(t, &log, func(h *harness) {
				if kind == "classic" {
					h.member("g")
				}
				h.reject(kafka.MessageTooLarge)
				write(h, kafka.UnknownServerError)
				if got := h.coordinator.Oversized(); len(got) != 1 || got[0].Group != "g" || got[0].Setting != "max.message.bytes" {
					h.t.Errorf("reported: %+v", got)
				}
				h.reject(kafka.None)
				write(h, kafka.None)
				if got := h.coordinator.Oversized(); len(got) != 0 {
					h.t.Errorf("reported after the group was stored: %+v", got)
				}
			})
			if !strings.Contains(log.String(), `level=WARN msg="failed to store a group" group=g`) || !strings.Contains(log.String(), advice) {
				t.Errorf("logged:\n%s", &log)
			}
		})
	}
}

func (h *harness) describeClassicMembers(group string) (ids []string) {
	for _, member := range answered[*kmsg.DescribeGroupsResponse](h, h.coordinator.Describe(group, 5)).Groups[0].Members {
		ids = append(ids, member.MemberID)
	}
	return ids
}

func TestOversizedGroupIsReportedDespiteSmallWritesUntilItStopsTrying(t *testing.T) {
	inBubble(t, func(h *harness) {
		h.reject(kafka.RecordListTooLarge)
		h.commit(commitRequest("g", a(0, 1), a(1, 1), a(2, 1)))
		h.reject(kafka.None)
		h.mustCommit("g", a(0, 1))
		if got := h.coordinator.Oversized(); len(got) != 1 || got[0].Setting != "segment.bytes" {
			h.t.Errorf("reported: %+v", got)
		}
		time.Sleep(oversizedFor)
		if got := h.coordinator.Oversized(); len(got) != 0 {
			h.t.Errorf("still reported: %+v", got)
		}
	})
}
