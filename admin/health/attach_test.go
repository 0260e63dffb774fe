package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestAttachmentsAreReported(t *testing.T) {
	for want, attachment := range map[string]view.Attachment{
		"is healthy": {Cluster: "c1", State: view.AttachmentFollowing, Skipped: []view.SkippedTopic{{Topic: "untiered"}}},
		"source s3://b cannot be updated (denied)": {URL: "s3://b", State: view.AttachmentFailing, Reason: "denied"},
		"source c1 writes a newer format":          {Cluster: "c1", State: view.AttachmentOutdated},
		"topics a and 1 more are not attached (a is in use)": {Skipped: []view.SkippedTopic{
			{Topic: "secret", Reason: "secret is in use", Conflict: true}, {Topic: "a", Reason: "a is in use", Conflict: true},
		}},
	} {
		f := well()
		f.Attachments = []view.Attachment{attachment}
		got := fmt.Sprint(Judge(f, Sight{func(topic string) bool { return topic != "secret" }, all}))
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("got %s, want %q", got, want)
		}
	}
}
