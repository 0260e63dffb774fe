package messages

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/firnlog/firn/internal/schema"
	"github.com/firnlog/firn/internal/schema/subjectname"
)

// decodeFrame decodes a schema-encoded key or value with decodePermitted. If that fails and Frame.Instead finds a
// second schema id in the record, it updates *frame and tries that schema.
func (v viewer) decodeFrame(ctx context.Context, frame *schema.Frame) (schema.Decoded, error) {
	ctx = schema.WithBudget(ctx, v.budget)
	decoded, err := v.decodePermitted(ctx, *frame)
	if other, found := frame.Instead(err); found {
		*frame = other
		return v.decodePermitted(ctx, other)
	}
	return decoded, err
}

// decodePermitted decodes a frame with its schema, if the caller may see that schema. The check is needed because a
// producer can put any schema id into a record, and the node's own registry account can read every schema.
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
	frame.MayRead = v.mayRead
	return v.registry.Decode(ctx, frame)
}

// topicOf returns the topic whose ACLs govern a subject: the topic in the subject's name or, if it names none, the
// subject name itself.
func topicOf(subject string) string { return cmp.Or(subjectname.Topic(subject), subject) }
