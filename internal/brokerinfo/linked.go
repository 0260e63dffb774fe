package brokerinfo

import "github.com/twmb/franz-go/pkg/kmsg"

// linkTag is the tagged field of a topic that names its link.
const linkTag = tag + 1

// AddLink marks a topic in a Metadata response as a copy that is not promoted yet.
func AddLink(topic *kmsg.MetadataResponseTopic, link string) {
	topic.UnknownTags.Set(linkTag, []byte(link))
}

// LinkIn returns the name that AddLink has set, or "".
func LinkIn(topic *kmsg.MetadataResponseTopic) (link string) {
	topic.UnknownTags.Each(func(key uint32, value []byte) {
		if key == linkTag {
			link = string(value)
		}
	})
	return link
}
