package tagged

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/internal/kafka"
)

// The tagged fields in which a Metadata response names the cluster link that copies a topic, and the link's source
// cluster.
const (
	linkTag       = tag + 1
	linkSourceTag = tag + 2
)

// AddLink marks a topic in a Metadata response as a cluster link's copy that is not promoted yet. It records the link's
// name and the source's cluster id.
func AddLink(topic *kmsg.MetadataResponseTopic, link, sourceCluster string) {
	topic.UnknownTags.Set(linkTag, []byte(link))
	topic.UnknownTags.Set(linkSourceTag, []byte(sourceCluster))
}

// LinkIn returns the link's name that AddLink has set, or "".
func LinkIn(topic *kmsg.MetadataResponseTopic) string {
	return string(kafka.Tagged(&topic.UnknownTags, linkTag))
}

// LinkSourceIn returns the cluster id that AddLink has set, or "".
func LinkSourceIn(topic *kmsg.MetadataResponseTopic) string {
	return string(kafka.Tagged(&topic.UnknownTags, linkSourceTag))
}
