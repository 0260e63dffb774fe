package api

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/firnlog/firn/broker/wire"
	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// Undoing a deletion restores the topic with its old name and id, so a DeleteTopics request that was delayed on its way
// to the controller could delete it again. To prevent that, the forwarded request and its command carry the
// topic's FirstEpoch, which identifies the topic's latest undo.

// knownUndos maps the topics of a forwarded DeleteTopics request to their FirstEpoch, which identifies the latest undo
// that the forwarding broker has seen. A topic has no entry if that broker has seen no undo of it.
type knownUndos map[kafka.TopicID]kafka.LeaderEpoch

type knownUndosKey struct{}

// withUndoFence wraps an encoded DeleteTopics request with its knownUndos, so that the controller can reject a request
// that predates an undo. It returns encoded unchanged for other APIs.
func withUndoFence(img *image.Image, req *wire.Request, encoded []byte) []byte {
	if req.Key != wire.KeyDeleteTopics {
		return encoded
	}
	var undone []*image.Topic
	// The controller rejects a malformed request.
	if request, err := decode(req, kmsg.NewPtrDeleteTopicsRequest()); err == nil {
		for _, asked := range deletedTopics(request) {
			if topic, err := findTopic(img, &asked); err == nil && topic.FirstEpoch != 0 {
				undone = append(undone, topic)
			}
		}
	}
	dst := binary.AppendUvarint([]byte{forwardedWithFence}, uint64(len(undone)))
	for _, topic := range undone {
		dst = binary.AppendVarint(append(dst, topic.ID[:]...), int64(topic.FirstEpoch))
	}
	return command.AppendString(dst, string(encoded))
}

// readUndoFence reverses withUndoFence: it returns the inner request, and a context that carries the knownUndos. A
// request that is not wrapped is returned unchanged.
func readUndoFence(ctx context.Context, data []byte) (context.Context, []byte, error) {
	if len(data) == 0 || data[0] != forwardedWithFence {
		return ctx, data, nil
	}
	c, known := command.NewCursor(data[1:]), knownUndos{}
	for range min(c.Uvarint(), uint64(len(data))) {
		id := c.UUID()
		known[id] = c.LeaderEpoch()
	}
	request := []byte(c.String())
	if err := c.Finish(); err != nil {
		return ctx, nil, fmt.Errorf("request forwarded by another broker: %w", err)
	}
	return context.WithValue(ctx, knownUndosKey{}, known), request, nil
}

// undoFence returns the value for command.DeleteTopic.Fence, which keeps a delayed command from deleting a topic that
// an undo has since restored. It returns an error if the broker that forwarded the request had not seen the
// topic's latest undo.
func undoFence(ctx context.Context, topic *image.Topic) (kafka.LeaderEpoch, error) {
	if known, forwarded := ctx.Value(knownUndosKey{}).(knownUndos); forwarded && known[topic.ID] < topic.FirstEpoch {
		return 0, command.UndoneError(topic.Name)
	}
	return topic.FirstEpoch + 1, nil
}
