package metastore

import (
	"encoding/binary"
	"fmt"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
	"github.com/firnlog/firn/metastore/image"
)

// encodeUndo encodes the fields of deleted other than Topic, Uploads and Outcomes, which are stored separately.
func encodeUndo(deleted *image.DeletedTopic) []byte {
	dst := binary.AppendUvarint([]byte{recordVersion}, deleted.Index)
	for _, ms := range []int64{
		deleted.DeletedAt, deleted.ElapsedMs, deleted.WaitMs, deleted.MinWaitMs, deleted.MaxWaitMs,
	} {
		dst = binary.AppendVarint(dst, ms)
	}
	return command.AppendBool(dst, deleted.Kept)
}

func parseUndo(value []byte) (*image.DeletedTopic, error) {
	return parseRecord("the due time of a deleted topic", value, func(c *command.Cursor) *image.DeletedTopic {
		return &image.DeletedTopic{
			Index: c.Uvarint(), DeletedAt: c.Int64(), ElapsedMs: c.Int64(), WaitMs: c.Int64(), MinWaitMs: c.Int64(),
			MaxWaitMs: c.Int64(), Kept: c.Bool(),
		}
	})
}

func encodeLastUpload(upload image.LastUpload) []byte {
	dst := command.AppendBool(command.AppendBool([]byte{recordVersion}, upload.Done), upload.Unsure)
	return binary.AppendVarint(dst, int64(upload.Aborted))
}

func parseLastUpload(value []byte) (image.LastUpload, error) {
	return parseRecord("a last upload", value, func(c *command.Cursor) image.LastUpload {
		return image.LastUpload{Done: c.Bool(), Unsure: c.Bool(), Aborted: c.Int32()}
	})
}

func encodeSavedOffsets(offsets []command.SavedOffset) []byte {
	return command.AppendSavedOffsets([]byte{recordVersion}, offsets)
}

func parseSavedOffsets(value []byte) ([]command.SavedOffset, error) {
	return parseRecord("saved offsets", value, (*command.Cursor).SavedOffsets)
}

func encodeUndoEnds(ends undoEnds) []byte {
	return command.AppendList(binary.AppendVarint([]byte{recordVersion}, ends.atMs), ends.offsets, binary.AppendVarint)
}

func parseUndoEnds(value []byte) (undoEnds, error) {
	return parseRecord("the end offsets at an undo", value, func(c *command.Cursor) undoEnds {
		ends := undoEnds{atMs: c.Int64()}
		for range c.Count(1) {
			ends.offsets = append(ends.offsets, c.Int64())
		}
		return ends
	})
}

// loadDeleted finds which of topics are deleted but can be brought back, and adds them to the image as deleted topics.
func (l *loader) loadDeleted(topics map[kafka.TopicID]*image.Topic) error {
	return l.tier.Scan([]byte{keyUndo}, func(key, value []byte) error {
		id := kafka.UUID(key[1:])
		deleted, err := parseUndo(value)
		if err != nil {
			return err
		}
		if deleted.Topic = topics[id]; deleted.Topic == nil {
			return fmt.Errorf("the deleted topic %s in the state database has no topic record", id)
		}
		err = l.tier.Scan(topicKey(keyLastUpload, id), func(_, value []byte) error {
			upload, err := parseLastUpload(value)
			deleted.Uploads = append(deleted.Uploads, upload)
			return err
		})
		if err == nil && len(deleted.Uploads) != len(deleted.Topic.Partitions) {
			err = fmt.Errorf("the deleted topic %s in the state database lacks the state of a last upload", id)
		}
		if err == nil {
			err = l.loadOutcomes(deleted)
		}
		l.image = l.image.WithDeleted(deleted)
		return err
	})
}
