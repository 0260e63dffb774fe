package messages

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/firnlog/firn/internal/schema"
)

// decodePermitted decodes data by its schema, if the caller may see that schema. A producer can put any id into a
// record, and the node's account at the registry can read them all.
func (v viewer) decodePermitted(ctx context.Context, frame schema.Frame) (schema.Decoded, error) {
	if id := frame.ID; v.mayRead != nil {
		subjects, err := v.registry.Subjects(ctx, id)
		if err != nil {
			return schema.Decoded{}, fmt.Errorf("look up the subjects of schema %s: %w", id, err)
		}
		if !slices.ContainsFunc(subjects, v.mayRead) {
			return schema.Decoded{}, fmt.Errorf("the registry has no usable schema %s for a topic that you are authorized to "+
				"read", id)
		}
	}
	return v.registry.Decode(ctx, frame)
}

// topicOf returns the topic of a subject TOPIC-key, TOPIC-value or TOPIC-RECORD. The name of a record has no hyphen. A
// subject without a topic stands for a topic of its own name.
func topicOf(subject string) string {
	if at := strings.LastIndexByte(subject, '-'); at >= 0 {
		return subject[:at]
	}
	return subject
}
