package topic

import (
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestTheSizeOfAnOfflineTopicIsUnknown(t *testing.T) {
	var out strings.Builder
	use := view.HistoryUse{LocalBytes: -1, UploadLagBytes: -1, RemoteBytes: 10, Objects: 1}
	writeStorage(&out, &topicStorage{HistoryUse: use, Oldest: -1})
	const want = "size: unknown on the leaders' disks, 10 B in 1 remote segment, unknown to upload\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
