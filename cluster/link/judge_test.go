package link

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/cluster/link/source"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/internal/settings"
	"github.com/firnlog/firn/metastore/image"
)

func TestAPartitionIsLevelOnlyIfItHasCommittedTheSourcesLog(t *testing.T) {
	tp := kafka.TopicPartition{Topic: "a"}
	for name, c := range map[string]struct {
		report   Report
		epochEnd source.Offset
		want     string
	}{
		"level":              {Report{HighWatermark: 5, End: 5, LastEpoch: 2}, source.Offset{Offset: 5, LeaderEpoch: 2}, ""},
		"not replicated":     {Report{HighWatermark: 4, End: 5}, source.Offset{Offset: 5}, "1 records behind"},
		"longer":             {Report{HighWatermark: 5, End: 6}, source.Offset{Offset: -1}, "does not have"},
		"rewritten":          {Report{HighWatermark: 5, End: 5, LastEpoch: 2}, source.Offset{Offset: 4, LeaderEpoch: 2}, "does not have"},
		"a lost epoch":       {Report{HighWatermark: 5, End: 5, LastEpoch: 2}, source.Offset{Offset: 5, LeaderEpoch: 1}, "does not have"},
		"records of its own": {Report{HighWatermark: 5, End: 5, LastEpoch: 1003}, source.Offset{Offset: -1}, "does not have"},
	} {
		view := sourceView{ends: offsets{tp: {Value: source.Offset{Offset: 5}}}, epochEnds: offsets{tp: {Value: c.epochEnd}}}
		if got := difference(tp, &c.report, 3, view); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestATransactionIsNotCommittedInPart(t *testing.T) {
	open := make([]Transaction, 3)
	open[2].ProducerID = 1
	commit := source.Decision{Commit: true, Known: true}
	reconcile(open, []source.Decision{commit, {}, commit})
	if open[0].Committed || open[1].Committed || !open[2].Committed {
		t.Errorf("got %#v", open)
	}
}

func TestAnUndecidedTransactionDoesNotAbortOneOfAnEarlierProducerEpoch(t *testing.T) {
	open := make([]Transaction, 2)
	open[1].ProducerEpoch = 1
	reconcile(open, []source.Decision{{Commit: true, Known: true}, {}})
	if !open[0].Committed || open[1].Committed {
		t.Errorf("got %#v", open)
	}
}

func TestOneReadOfTheSourcesEndDoesNotShowThatItStandsStill(t *testing.T) {
	tp, topics := kafka.TopicPartition{Topic: "a"}, []image.TopicInfo{{Name: "a", PartitionCount: 1}}
	if got := growing(topics, offsets{tp: {Err: kafka.LeaderNotAvailable}}, offsets{tp: {}}); len(got) != 1 {
		t.Errorf("got %q", got)
	}
}

func TestCopiedConfigs(t *testing.T) {
	set := func(value string) source.Config {
		return source.Config{Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig}
	}
	from := map[string]source.Config{
		"retention.ms": {Value: "5"}, "retention.bytes": {Value: "-1"}, "segment.ms": {Value: "5"}, "vendor.default": {},
		"cleanup.policy": set("compact"), "flush.ms": set("7"), "segment.bytes": set("14"), "vendor.option": set("1"),
		"remote.storage.enable": set("true"), "local.retention.ms": set("1"), "firn.hold": set("true"),
	}
	for keep, want := range map[bool]string{false: "map[cleanup.policy:compact flush.ms:7 retention.ms:5]", true: "map[flush.ms:7]"} {
		if got := fmt.Sprint(CopiedConfigs("a", from, keep, settings.NoBroker)); got != want+" [segment.bytes=14 vendor.option=1]" {
			t.Errorf("keep %v: got %s", keep, got)
		}
	}
}

func TestTheTimeLeftFollowsTheShrinkingLag(t *testing.T) {
	var h history
	for _, step := range [][5]int64{{1, 0, 100, 0, -1}, {6, 500, 90, 100, 45}, {11, 1000, 95, 100, -1}, {16, 10, 50, 0, -1}} {
		if rate, left := h.add(sample{time.Unix(step[0], 0), step[1], step[2]}); rate != step[3] || left != step[4] {
			t.Errorf("%v: got %d bytes a second and %d seconds", step, rate, left)
		}
	}
}
