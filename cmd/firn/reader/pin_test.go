package reader

import (
	"testing"

	"github.com/firnlog/firn/admin/view"
	"github.com/firnlog/firn/internal/kafka"
)

// A broker reports the URL of an attachment as release 0.7 stored it, with a fragment that 0.7 ignored.
func TestAFragmentIsIgnoredOnlyInTheBrokersStore(t *testing.T) {
	id := kafka.UUID{1}
	pin := &Pin{Held: &view.Pin{ID: id.Hex(), ClusterID: id.Hex(), TopicID: id.String(), Store: "s3://source#eu"}}
	for flag, want := range map[string]string{"": "s3://source", StoreOfBroker: "s3://source", "s3://b#c": "s3://b#c"} {
		if _, url, err := pin.Open(flag); err != nil || url != want {
			t.Errorf("--from-bucket=%s: %q, %v", flag, url, err)
		}
	}
}
