package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestLinksAreReported(t *testing.T) {
	now := well().Now.UnixMilli()
	type topics = []view.LinkTopic
	lagging := func(state string, seconds int64) view.LinkTopic {
		return view.LinkTopic{Topic: "a", State: state, SourceRetentionMs: 100_000, Progress: view.LinkProgress{SecondsBehind: seconds}}
	}
	for want, link := range map[string]view.Link{
		"is healthy": {
			Topics: topics{lagging(view.LinkCopying, 50), lagging(view.LinkOpen, 99)},
			Events: []view.LinkEvent{{Kind: view.LinkGap, At: now - 2*day.Milliseconds()}},
			Groups: []view.LinkGroup{{Group: "g", Active: view.LinkGroupHere}},
		},
		"stopped copying topics a and 1 more (gone)": {Topics: topics{
			{Topic: "secret", State: view.LinkStopped, Reason: "secret is gone"}, {Topic: "a", State: view.LinkStopped, Reason: "gone"},
		}},
		"cannot copy topic a (denied)":           {Topics: topics{{Topic: "a", State: view.LinkWaiting, Reason: "denied"}}},
		"cannot copy from its source (down)":     {State: view.LinkWaiting, Reason: "down"},
		"behind in topic a for over half":        {Topics: topics{lagging(view.LinkPaused, 51)}},
		"7 records behind, about 3 minutes left": {Topics: topics{lagging(view.LinkCopying, 1)}, Progress: view.LinkProgress{RecordsBehind: 7, SecondsLeft: 180}},
		"does not copy topic a (in use)":         {Skipped: []view.LinkSkipped{{Topic: "a", Reason: "in use"}}},
		"fails to copy some":                     {Warnings: []string{"the settings of secret are invalid"}},
		"deleted records of topic a":             {Events: []view.LinkEvent{{Kind: view.LinkGap, Topic: "a", At: now}}},
		"lacks records of topic a":               {Events: []view.LinkEvent{{Kind: view.LinkTruncated, Topic: "a", At: now}}},
		"Topic a has grown by 3 records":         {Topics: topics{{Topic: "a", State: view.LinkOpen, WrittenAtSource: 3}}},
		"Group g is active both":                 {Groups: []view.LinkGroup{{Group: "g", Active: view.LinkGroupOnBoth}}},
	} {
		f := well()
		f.Links = []view.Link{link}
		got := fmt.Sprint(Judge(f, Sight{func(topic string) bool { return topic != "secret" }, all}))
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
