package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// Tagged returns the value of a tagged field that kmsg does not know, or nil if it is absent.
func Tagged(tags *kmsg.Tags, tag uint32) []byte {
	value, _ := LookUpTag(tags, tag)
	return value
}

// LookUpTag is like Tagged, but tells an empty field from an absent one.
func LookUpTag(tags *kmsg.Tags, tag uint32) (value []byte, found bool) {
	if tags.Len() == 0 {
		return nil, false
	}
	tags.Each(func(number uint32, each []byte) {
		if number == tag {
			value, found = each, true
		}
	})
	return value, found
}
