package wire

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// How far a replica is cleaned goes with a Fetch, beside what others may add to it.
func TestCleanedOffsetsGoWithAFetch(t *testing.T) {
	for _, offset := range []int64{0, 1, 1 << 40} {
		request := kmsg.NewPtrFetchRequest()
		request.Version = mustAPI(KeyFetch).Max
		topic, partition := kmsg.NewFetchRequestTopic(), kmsg.NewFetchRequestTopicPartition()
		SetCleaned(&partition.UnknownTags, offset)
		partition.UnknownTags.Set(9_999, []byte("another"))
		topic.Partitions = append(topic.Partitions, partition)
		request.Topics = append(request.Topics, topic)
		read := kmsg.NewPtrFetchRequest()
		read.Version = request.Version
		if err := read.ReadFrom(request.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		if got := Cleaned(&read.Topics[0].Partitions[0].UnknownTags); got != offset {
			t.Errorf("%d is read as %d", offset, got)
		}
	}
	var tags kmsg.Tags
	tags.Set(cleanedTag, []byte("short"))
	if Cleaned(&tags) != 0 {
		t.Error("a field of another length counts")
	}
}
